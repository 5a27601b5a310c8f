/* listing_test.c - tests agent/swarmd/network/overlay/dataplane/listing.c. */
#include "agent/swarmd/network/overlay/dataplane/listing.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

#define MAX 4

static struct listing before, after;

/* "name: before > after; ", and how many there are in all. */
static void then_changes(const char *expected, size_t expected_n)
{
    struct listing_change changes[MAX];
    struct buf said = {0};
    size_t n = listing_compare(&before, &after, changes, MAX);
    for (size_t i = 0; i < n && i < MAX; i++)
        buf_addf(&said, "%s: %s > %s; ", changes[i].name,
                 changes[i].before != NULL ? changes[i].before : "-",
                 changes[i].after != NULL ? changes[i].after : "-");
    ck_assert_str_eq(buf_str(&said), expected);
    ck_assert_uint_eq(n, expected_n);
    buf_done(&said);
    listing_done(&before);
    listing_done(&after);
}

START_TEST(lines_are_missing_left_over_or_others)
{
    then_changes("", 0);
    listing_add(&before, "b", "2");
    listing_add(&before, "a", "1");
    listing_add(&before, "c", "%d", 3);
    listing_add(&after, "c", "4");
    listing_add(&after, "d", "%s", "");
    listing_add(&after, "a", "1");
    then_changes("b: 2 > -; c: 3 > 4; d: - > ; ", 3);
}
END_TEST

START_TEST(a_name_may_have_several_values)
{
    listing_add(&before, "vip", "10.0.1.5");
    listing_add(&before, "vip", "10.0.1.6");
    listing_add(&before, "vip", "10.0.1.6");
    listing_add(&after, "vip", "10.0.1.6");
    listing_add(&after, "vip", "10.0.1.7");
    then_changes("vip: 10.0.1.5 > -; vip: 10.0.1.6 > 10.0.1.7; ", 2);
}
END_TEST

START_TEST(all_are_counted_and_the_first_are_told)
{
    for (int i = 0; i < 1000; i++) {
        CLEANUP(freep) char *name = xasprintf("%04d", i);
        listing_add(i % 2 == 0 ? &before : &after, name, "x");
    }
    then_changes("0000: x > -; 0001: - > x; 0002: x > -; 0003: - > x; ", 1000);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/dataplane/listing", lines_are_missing_left_over_or_others,
          a_name_may_have_several_values, all_are_counted_and_the_first_are_told)
