/* disk_space_test.c - tests common/disk/disk_space.c. */
#include "common/disk/disk_space.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

#define GIB (UINT64_C(1) << 30)

static struct disk_threshold threshold(const char *text)
{
    struct disk_threshold t;
    struct err e = {0};
    ck_assert_msg(disk_threshold_parse(text, &t, &e) == 0, "%s", e.msg);
    return t;
}

static uint64_t bytes_on(const char *text, uint64_t size)
{
    return disk_threshold_bytes(threshold(text), &(struct disk_space){.bytes = size});
}

START_TEST(a_threshold_is_the_lesser_of_a_share_and_a_size)
{
    ck_assert_uint_eq(bytes_on("15%", 100 * GIB), 15 * GIB);
    ck_assert_uint_eq(bytes_on("2g", 100 * GIB), 2 * GIB);
    ck_assert_uint_eq(bytes_on("15%,20GiB", 100 * GIB), 15 * GIB);
    ck_assert_uint_eq(bytes_on("20GiB, 15%", 10000 * GIB), 20 * GIB);
    ck_assert_uint_eq(bytes_on("0", 100 * GIB), 0);
}
END_TEST

START_TEST(what_is_no_amount_is_refused)
{
    static const char *const bad[] = {"%",        "101%",      "-1", "lots",    "15%,",
                                      "1%,2%,3%", "5 percent", "15", "10%,20%", "1g,2g"};
    struct disk_threshold t;
    struct err e = {0};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        ck_assert_msg(disk_threshold_parse(bad[i], &t, &e) == ERR_INVALID, "%s", bad[i]);
}
END_TEST

START_TEST(a_low_disk_needs_a_third_more_to_recover)
{
    struct disk_space s = {.bytes = 100 * GIB, .free_bytes = 16 * GIB};
    ck_assert(!disk_is_below(threshold("15%"), &s, false));
    ck_assert(disk_is_below(threshold("15%"), &s, true));
    s.free_bytes = 20 * GIB;
    ck_assert(!disk_is_below(threshold("15%"), &s, true));
}
END_TEST

START_TEST(a_disk_without_inodes_is_full_unless_that_is_turned_off)
{
    struct disk_space s = {100 * GIB, 90 * GIB, .inodes = 6000000, .free_inodes = 10};
    ck_assert(disk_is_below(threshold(DISK_FULL_BELOW_DEFAULT), &s, false));
    ck_assert(!disk_is_below(threshold("0"), &s, false));
    s.inodes = s.free_inodes = 0; /* as Btrfs reports them */
    ck_assert(!disk_is_below(threshold(DISK_FULL_BELOW_DEFAULT), &s, false));
}
END_TEST

UNIT_MAIN("common/disk_space", a_threshold_is_the_lesser_of_a_share_and_a_size,
          what_is_no_amount_is_refused, a_low_disk_needs_a_third_more_to_recover,
          a_disk_without_inodes_is_full_unless_that_is_turned_off)
