/* fs_test.c - tests common/fs.c: opening below a root, and what fs_remove_tree() deletes. Needs
 * root; mounts only in a mount namespace of its own. */
#include "common/fs.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static char dir[64];

static char *in_dir(const char *name)
{
    return xasprintf("%s/%s", dir, name);
}

static void given_dir(const char *name)
{
    struct err e = {0};
    CLEANUP(freep) char *path = in_dir(name);
    ck_assert_msg(fs_mkdirs(path, 0755, &e) == 0, "%s", e.msg);
}

static void given_file(const char *name)
{
    CLEANUP(freep) char *path = in_dir(name);
    CLEANUP(closep) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ck_assert_int_ge(fd, 0);
}

static void given_bind(const char *from, const char *at)
{
    CLEANUP(freep) char *source = in_dir(from);
    CLEANUP(freep) char *target = in_dir(at);
    ck_assert_int_eq(mount(source, target, NULL, MS_BIND, NULL), 0);
}

static bool is_there(const char *name)
{
    struct stat st;
    CLEANUP(freep) char *path = in_dir(name);
    return lstat(path, &st) == 0;
}

static int remove_tree(const char *name, struct err *e)
{
    CLEANUP(freep) char *path = in_dir(name);
    return fs_remove_tree(AT_FDCWD, path, e);
}

static void setup(void)
{
    snprintf(dir, sizeof(dir), "/tmp/swarm-fs-test-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
}

static void teardown(void)
{
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, dir, NULL), 0);
}

START_TEST(a_tree_goes_and_what_its_links_point_to_stays)
{
    setup();
    given_dir("tree/a/b/c");
    given_file("tree/a/b/file");
    given_dir("elsewhere");
    given_file("elsewhere/kept");
    CLEANUP(freep) char *link = in_dir("tree/a/link");
    CLEANUP(freep) char *to = in_dir("elsewhere");
    ck_assert_int_eq(symlink(to, link), 0);
    struct err e = {0};
    ck_assert_int_eq(remove_tree("tree", &e), 0);
    ck_assert(!is_there("tree"));
    ck_assert(is_there("elsewhere/kept"));
    ck_assert_int_eq(remove_tree("tree", &e), 0); /* what is not there is no error */
    teardown();
}
END_TEST

START_TEST(nothing_is_deleted_through_a_mount_of_the_same_file_system)
{
    setup();
    given_dir("layer");
    given_file("layer/kept");
    given_dir("tree/below/at");
    given_bind("layer", "tree/below/at");
    struct err e = {0};
    ck_assert_int_eq(remove_tree("tree", &e), ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(e.msg, "at is a mount point"));
    ck_assert_int_eq(remove_tree("tree/below/at", &e), ERR_PRECONDITION); /* itself, too */
    ck_assert(is_there("layer/kept"));
    CLEANUP(freep) char *at = in_dir("tree/below/at");
    ck_assert_int_eq(umount2(at, MNT_DETACH), 0);
    ck_assert_int_eq(remove_tree("tree", &e), 0);
    ck_assert(is_there("layer/kept"));
    teardown();
}
END_TEST

START_TEST(what_a_killed_writer_has_left_is_swept_and_nothing_else)
{
    setup();
    given_file("node.key");
    given_file("node.key.tmp-0123abcd");
    given_file("node.key.tmp-0123abc");
    given_file("node.key.tmp-0123abcd.bad");
    fs_sweep_unfinished(dir);
    ck_assert(is_there("node.key"));
    ck_assert(!is_there("node.key.tmp-0123abcd"));
    ck_assert(is_there("node.key.tmp-0123abc"));
    ck_assert(is_there("node.key.tmp-0123abcd.bad"));
    struct err e = {0};
    CLEANUP(freep) char *path = in_dir("state");
    ck_assert_int_eq(mkdir(path, 0700), 0); /* in the way: the write fails, and leaves nothing */
    ck_assert_int_lt(fs_write_file(AT_FDCWD, path, "x", 1, 0600, &e), 0);
    fs_sweep_unfinished("/nowhere");
    teardown();
}
END_TEST

/* As a container makes it: by relative paths, which no limit on paths stops. */
static void given_depth(unsigned levels)
{
    CLEANUP(freep) char *path = in_dir("ram/tree");
    CLEANUP(closep) int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    for (unsigned i = 0; i < levels; i++) {
        ck_assert_int_eq(mkdirat(fd, "d", 0755), 0);
        int next = openat(fd, "d", O_PATH | O_DIRECTORY | O_CLOEXEC);
        ck_assert_int_ge(next, 0);
        close(fd);
        fd = next;
    }
    CLEANUP(closep) int file = openat(fd, "file", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_ge(file, 0);
}

START_TEST(a_tree_that_is_deeper_than_any_stack_goes_with_few_descriptors)
{
    setup();
    given_dir("ram");
    CLEANUP(freep) char *ram = in_dir("ram"); /* a disk would take its time for so many */
    ck_assert_int_eq(mount("tmpfs", ram, "tmpfs", 0, NULL), 0);
    given_dir("ram/tree/.deep-0");
    given_file("ram/tree/.deep-1");
    given_depth(100000);
    const struct rlimit stack = {1024 * 1024, 1024 * 1024}, files = {256, 256};
    pid_t child = fork(); /* the stack's limit counts for what is started under it */
    ck_assert_int_ge(child, 0);
    if (child == 0) {
        struct err e = {0};
        bool gone = setrlimit(RLIMIT_STACK, &stack) == 0 && setrlimit(RLIMIT_NOFILE, &files) == 0 &&
                    remove_tree("ram/tree", &e) == 0;
        if (!gone)
            fprintf(stderr, "%s\n", e.msg);
        _exit(gone ? 0 : 1);
    }
    int status;
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(status, 0);
    ck_assert(!is_there("ram/tree"));
    ck_assert_int_eq(umount2(ram, MNT_DETACH), 0);
    teardown();
}
END_TEST

/* Lets `other` run at the same time as this process, if there is a second core. */
static void given_separate_cores(pid_t other)
{
    cpu_set_t ours = {0}, theirs;
    ck_assert_int_eq(sched_getaffinity(0, sizeof(theirs), &theirs), 0);
    if (CPU_COUNT(&theirs) < 2)
        return;
    CPU_SET((size_t)sched_getcpu(), &ours);
    CPU_XOR(&theirs, &theirs, &ours);
    ck_assert_int_eq(sched_setaffinity(0, sizeof(ours), &ours), 0);
    ck_assert_int_eq(sched_setaffinity(other, sizeof(theirs), &theirs), 0);
}

START_TEST(a_path_with_dot_dot_opens_while_another_process_keeps_renaming)
{
    setup();
    given_dir("ram");
    CLEANUP(freep) char *ram = in_dir("ram"); /* where renaming is fastest */
    ck_assert_int_eq(mount("tmpfs", ram, "tmpfs", 0, NULL), 0);
    given_dir("ram/var");
    given_file("ram/a");
    CLEANUP(closep) int root = open(ram, O_PATH | O_CLOEXEC);
    CLEANUP(buf_done) struct buf path = {0};
    for (int i = 0; i < 128; i++)
        buf_addf(&path, "var/../");
    pid_t child = fork();
    ck_assert_int_ge(child, 0);
    for (; child == 0; usleep(1000)) /* real time: between two bursts */
        for (int i = 0; i < 2000; i++)
            if (renameat(root, "a", root, "b") < 0 || renameat(root, "b", root, "a") < 0)
                _exit(1);
    given_separate_cores(child);
    struct err e = {0};
    for (int i = 0; i < 200 && e.msg[0] == '\0'; i++) {
        usleep(1000); /* real time: the child must get to run */
        CLEANUP(closep) int fd = fs_open_in_root(root, buf_str(&path), O_PATH, 0, &e);
    }
    int status;
    ck_assert_int_eq(kill(child, SIGKILL), 0);
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(umount2(ram, MNT_DETACH), 0);
    teardown();
    ck_assert(WIFSIGNALED(status));
    ck_assert_str_eq(e.msg, "");
}
END_TEST

UNIT_MAIN("common/fs", a_path_with_dot_dot_opens_while_another_process_keeps_renaming,
          a_tree_goes_and_what_its_links_point_to_stays,
          nothing_is_deleted_through_a_mount_of_the_same_file_system,
          what_a_killed_writer_has_left_is_swept_and_nothing_else,
          a_tree_that_is_deeper_than_any_stack_goes_with_few_descriptors)
