/* tmpfs_option_test.c - tests common/linux/tmpfs_option.c */
#include "common/linux/tmpfs_option.h"

#include <linux/mount.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(a_later_flag_overrides_an_earlier_one)
{
    static const char *const options[] = {"ro", "exec", "noatime", "rw", "strictatime", "defaults"};
    uint32_t attrs = MOUNT_ATTR_NOEXEC | MOUNT_ATTR_NOSUID;
    for (size_t i = 0; i < ARRAY_SIZE(options); i++)
        ck_assert_int_eq(tmpfs_option_read(options[i], &attrs), TMPFS_OPTION_MOUNT);
    ck_assert_uint_eq(attrs, MOUNT_ATTR_NOSUID | MOUNT_ATTR_STRICTATIME);
}
END_TEST

START_TEST(values_are_checked_and_left_to_the_file_system)
{
    static const char *const good[] = {"size=64m", "size=10%",  "size=0",       "uid=70000",
                                       "gid=0",    "mode=1777", "nr_inodes=1k", "sync"};
    static const char *const bad[] = {"size=", "size=m", "size=1mb", "size=-1",  "uid=app",
                                      "uid",   "mode=9", "syncs",    "source=/", "remount"};
    uint32_t attrs = 0;
    for (size_t i = 0; i < ARRAY_SIZE(good); i++)
        ck_assert_msg(tmpfs_option_read(good[i], &attrs) == TMPFS_OPTION_FILE_SYSTEM, "%s",
                      good[i]);
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        ck_assert_msg(tmpfs_option_read(bad[i], &attrs) == TMPFS_OPTION_INVALID, "%s", bad[i]);
    ck_assert_uint_eq(attrs, 0);
}
END_TEST

UNIT_MAIN("common/tmpfs_option", a_later_flag_overrides_an_earlier_one,
          values_are_checked_and_left_to_the_file_system)
