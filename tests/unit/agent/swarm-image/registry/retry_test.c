/* Tests of agent/swarm-image/registry/retry.c, with the default limits. */
#include "agent/swarm-image/registry/retry.h"

#include <string.h>

#include "tests/lib/unit.h"

/* When the last attempt begins, if each fails in the same way after `attempt_ms`. */
static int64_t last_attempt_ms(struct failure f, bool was_served, int64_t attempt_ms)
{
    struct retry r = {0};
    struct err e = {0};
    int64_t now_ms = 0;
    while (retry_again(&r, &LIMITS_DEFAULT, f, was_served, now_ms + attempt_ms, &e))
        now_ms += attempt_ms + r.wait_ms;
    return now_ms;
}

START_TEST(an_outage_is_waited_for_about_a_minute_and_a_wrong_name_is_not)
{
    static const struct {
        enum retry_class retry;
        int64_t before_served_ms, after_ms;
    } cases[] = {{RETRY_NEVER, 0, 0},
                 {RETRY_DAMAGED, 7500, 7500},
                 {RETRY_IF_SERVED, 0, 63500},
                 {RETRY_BRIEFLY, 7500, 63500},
                 {RETRY_OUTAGE, 63500, 63500}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct failure f = {.retry = cases[i].retry};
        ck_assert_int_eq(last_attempt_ms(f, false, 0), cases[i].before_served_ms);
        ck_assert_int_eq(last_attempt_ms(f, true, 0), cases[i].after_ms);
    }
}
END_TEST

START_TEST(slow_failures_get_five_attempts_and_no_more)
{
    ck_assert_int_eq(last_attempt_ms((struct failure){.retry = RETRY_IF_SERVED}, true, 30000),
                     4 * 30000 + 7500);
}
END_TEST

START_TEST(retry_after_is_heeded_for_two_minutes_in_all)
{
    struct failure f = {.retry = RETRY_OUTAGE, .retry_after_ms = 50000};
    ck_assert_int_eq(last_attempt_ms(f, false, 0), 100000);

    struct retry r = {0};
    struct err e = {.code = ERR_UNAVAILABLE, .msg = "toomanyrequests"};
    f.retry_after_ms = 21600000;
    ck_assert(!retry_again(&r, &LIMITS_DEFAULT, f, true, 0, &e));
    ck_assert_str_eq(e.msg, "toomanyrequests (the server asks to try again in 21600 s)");
}
END_TEST

START_TEST(a_configured_number_of_attempts_is_for_blobs_and_lasts_as_long_as_with_docker)
{
    struct limits l = LIMITS_DEFAULT;
    l.download_attempts = 5;
    for (int is_blob = 0; is_blob < 2; is_blob++) {
        struct failure f = {.retry = RETRY_OUTAGE, .is_of_download = is_blob};
        struct retry r = {0};
        struct err e = {0};
        int64_t now_ms = 0;
        while (retry_again(&r, &l, f, true, now_ms, &e))
            now_ms += r.wait_ms;
        ck_assert_uint_eq(r.failures, is_blob ? 5 : 12);
        ck_assert_int_eq(now_ms, is_blob ? 50000 : 63500);
    }
}
END_TEST

UNIT_MAIN("agent/swarm-image/registry/retry",
          a_configured_number_of_attempts_is_for_blobs_and_lasts_as_long_as_with_docker,
          an_outage_is_waited_for_about_a_minute_and_a_wrong_name_is_not,
          slow_failures_get_five_attempts_and_no_more, retry_after_is_heeded_for_two_minutes_in_all)
