/* throttle_test.c - tests common/net/throttle.c */
#include "common/net/throttle.h"

#include "tests/lib/unit.h"

START_TEST(of_many_lines_a_few_are_written_and_the_others_counted)
{
    struct throttle t = {0};
    uint64_t left_out = 99;
    for (int i = 0; i < THROTTLE_LINES; i++) {
        ck_assert(throttle_admits(&t, 1000, &left_out));
        ck_assert_uint_eq(left_out, 0);
    }
    for (int i = 0; i < 1000; i++)
        ck_assert(!throttle_admits(&t, 1000 + THROTTLE_MS - 1, &left_out));
    ck_assert(throttle_admits(&t, 1000 + THROTTLE_MS, &left_out));
    ck_assert_uint_eq(left_out, 1000);
    ck_assert(throttle_admits(&t, 1000 + THROTTLE_MS, &left_out));
    ck_assert_uint_eq(left_out, 0);
}
END_TEST

START_TEST(rare_lines_are_all_written)
{
    struct throttle t = {0};
    uint64_t left_out;
    for (uint64_t now_ms = 0; now_ms < 100 * THROTTLE_MS; now_ms += THROTTLE_MS / THROTTLE_LINES) {
        ck_assert(throttle_admits(&t, now_ms, &left_out));
        ck_assert_uint_eq(left_out, 0);
    }
}
END_TEST

UNIT_MAIN("common/throttle", of_many_lines_a_few_are_written_and_the_others_counted,
          rare_lines_are_all_written)
