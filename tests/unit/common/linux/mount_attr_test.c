/* mount_attr_test.c - tests common/linux/mount_attr.c: the method for old kernels, on this one. */
#include "common/linux/mount_attr.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "tests/lib/unit.h"

static void given_tmpfs(const char *at, unsigned long flags)
{
    ck_assert_int_eq(mkdir(at, 0755), 0);
    ck_assert_int_eq(mount("tmpfs", at, "tmpfs", flags, NULL), 0);
}

/* In a namespace of the test's own: the shared tree /mnt/host, with a noexec mount below it. */
static void given_host(void)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_int_eq(mount("tmpfs", "/mnt", "tmpfs", 0, NULL), 0);
    given_tmpfs("/mnt/host", 0);
    given_tmpfs("/mnt/host/a b", MS_NOEXEC);
    ck_assert_int_eq(mount(NULL, "/mnt/host", NULL, MS_REC | MS_SHARED, NULL), 0);
    ck_assert_int_eq(mkdir("/mnt/copy", 0755), 0);
}

static void when_copied(const char *from, const char *to, struct mount_change change)
{
    int fd = open_tree(AT_FDCWD, from, OPEN_TREE_CLONE | AT_RECURSIVE);
    ck_assert_int_eq(mount_attr_set_by_remount(fd, &change), 0);
    ck_assert_int_eq(move_mount(fd, "", AT_FDCWD, to, MOVE_MOUNT_F_EMPTY_PATH), 0);
    close(fd);
}

static unsigned long flags_at(const char *path)
{
    struct statvfs st;
    ck_assert_int_eq(statvfs(path, &st), 0);
    return st.f_flag & (ST_RDONLY | ST_NOEXEC | ST_NODEV);
}

START_TEST(flags_are_added_to_the_whole_copy_and_not_to_the_original)
{
    given_host();
    when_copied("/mnt/host", "/mnt/copy",
                (struct mount_change){.set = MOUNT_ATTR_RDONLY, .at_flags = AT_RECURSIVE});
    ck_assert_uint_eq(flags_at("/mnt/copy"), ST_RDONLY);
    ck_assert_uint_eq(flags_at("/mnt/copy/a b"), ST_RDONLY | ST_NOEXEC);
    ck_assert_uint_eq(flags_at("/mnt/host"), 0);
    ck_assert_uint_eq(flags_at("/mnt/host/a b"), ST_NOEXEC);
}
END_TEST

START_TEST(without_recursion_the_mounts_below_stay_as_they_are)
{
    given_host();
    when_copied("/mnt/host", "/mnt/copy", (struct mount_change){.set = MOUNT_ATTR_NODEV});
    ck_assert_uint_eq(flags_at("/mnt/copy"), ST_NODEV);
    ck_assert_uint_eq(flags_at("/mnt/copy/a b"), ST_NOEXEC);
}
END_TEST

START_TEST(a_single_file_can_be_made_read_only)
{
    given_host();
    ck_assert_int_eq(mknod("/mnt/host/file", S_IFREG | 0644, 0), 0);
    ck_assert_int_eq(mknod("/mnt/file", S_IFREG | 0644, 0), 0);
    when_copied("/mnt/host/file", "/mnt/file",
                (struct mount_change){.set = MOUNT_ATTR_RDONLY, .at_flags = AT_RECURSIVE});
    ck_assert_uint_eq(flags_at("/mnt/file"), ST_RDONLY);
}
END_TEST

START_TEST(a_slave_receives_later_mounts_and_a_private_copy_does_not)
{
    given_host();
    ck_assert_int_eq(mkdir("/mnt/slave", 0755), 0);
    when_copied("/mnt/host", "/mnt/copy", (struct mount_change){.propagation = MS_PRIVATE});
    when_copied("/mnt/host", "/mnt/slave", (struct mount_change){.propagation = MS_SLAVE});
    given_tmpfs("/mnt/host/later", MS_NODEV);
    given_tmpfs("/mnt/slave/own", MS_NODEV);
    ck_assert_uint_eq(flags_at("/mnt/copy/later"), 0);
    ck_assert_uint_eq(flags_at("/mnt/slave/later"), ST_NODEV);
    ck_assert_uint_eq(flags_at("/mnt/host/own"), 0);
}
END_TEST

UNIT_MAIN("common/mount_attr", flags_are_added_to_the_whole_copy_and_not_to_the_original,
          without_recursion_the_mounts_below_stay_as_they_are, a_single_file_can_be_made_read_only,
          a_slave_receives_later_mounts_and_a_private_copy_does_not)
