/* Tests of contexts, their checksums, and cancelling. */
#include <sched.h>
#include <sys/mount.h>

#include "tests/unit/agent/swarm-build/files/rig.h"

static int send_file(const char *path, size_t piece)
{
    CLEANUP(buf_done) struct buf b = {0};
    SUCCEEDS(fs_read_file(AT_FDCWD, path, 1 << 20, &b, &rig.e));
    struct files_op *op = files_unpack_context(rig.w, NULL, on_result, NULL);
    for (size_t at = 0; at < b.len; at += piece)
        files_feed(op, b.data + at, b.len - at < piece ? b.len - at : piece);
    files_feed_end(op);
    return finish(op);
}

static struct digest checksum(FilesSource source)
{
    const FilesRequest r = {.excludes = (char *[]){"*.log"}, .n_excludes = 1};
    SUCCEEDS(run_files(FILES_OPERATION__CHECKSUM, r, &source));
    return rig.digest;
}

static bool changes_checksum(FilesSource source, const char *script)
{
    struct digest before = checksum(source);
    CLEANUP(freep) char *line = xasprintf("cd ctx; %s", script);
    shell(line);
    struct digest after = checksum(source);
    return !digest_equal(&before, &after);
}

START_TEST(a_context_is_a_tar_or_a_dockerfile)
{
    rig_start("mkdir d; echo FROM x >d/f; tar -cf ../plain d; tar -cjf ../packed d;"
              "head -c 60 ../packed >../cut; gzip </dev/null >../empty");
    SUCCEEDS(send_file("plain", 3));
    then_prints(rig.path, NAMES, "d d/f");
    SUCCEEDS(send_file("packed", 100));
    then_prints(rig.path, NAMES, "d d/f");
    ck_assert_str_eq(rig.name, "");
    SUCCEEDS(send_file("ctx/d/f", 1));
    then_prints(rig.path, "cat Dockerfile", "FROM x");
    ck_assert_str_eq(rig.name, "Dockerfile");
    SUCCEEDS(send_file("empty", 100));
    FAILS(send_file("cut", 100), ERR_INVALID, "read the archive");
    rig_stop();
}
END_TEST

START_TEST(a_dockerfile_is_read_only_from_inside_the_context)
{
    CLEANUP(buf_done) struct buf b = {0};
    rig_start("echo in >f; echo out >../f; echo out >../g; ln -s ../f up; mkfifo pipe");
    SUCCEEDS(files_read(rig.context, "up", 3, &b, &rig.e));
    ck_assert_str_eq(buf_str(&b), "in\n");
    FAILS(files_read(rig.context, "../g", 9, &b, &rig.e), ERR_NOT_FOUND, "../g");
    FAILS(files_read(rig.context, "pipe", 9, &b, &rig.e), ERR_INVALID, "not a regular file");
    FAILS(files_read(rig.context, "f", 2, &b, &rig.e), ERR_LIMIT, "larger than 2 bytes");
    rig_stop();
}
END_TEST

START_TEST(dockerignore_deletes_what_it_excludes)
{
    CLEANUP(buf_done) struct buf text = {0};
    rig_start("mkdir -p a/b c d; touch a/b/keep a/b/drop c/drop d/x.log d/y; ln -s d link");
    buf_adds(&text, "\xef\xbb\xbf**/*.log\r\na\r\nc\r\nlink\r\n!**/keep\r\n");
    SUCCEEDS(finish(files_apply_ignore(rig.w, rig.context, &text, on_result, NULL)));
    then_prints("ctx", NAMES, "a a/b a/b/keep d d/y");
    rig_stop();
}
END_TEST

START_TEST(a_checksum_covers_what_would_be_copied_and_nothing_else)
{
    rig_start("mkdir d; echo 1 >d/a; echo 1 >d/b; ln -s a d/link; ln -s d to-d");
    const FilesSource s = in_context("to-d");
    ck_assert(!changes_checksum(s, "touch -d @1 d d/a; chown 5 d/a; touch other d/x.log"));
    ck_assert(changes_checksum(s, "echo 2 >d/a; echo 2 >d/b"));
    ck_assert(changes_checksum(s, "ln -f d/a d/b"));
    ck_assert(changes_checksum(s, "chmod +x d/a"));
    ck_assert(changes_checksum(s, "ln -sf b d/link"));
    ck_assert(changes_checksum(s, "mkdir d/e"));
    ck_assert(changes_checksum(s, "mv d/e d/f"));
    ck_assert(changes_checksum(in_context("ot*"), "mv other otter"));
    ck_assert_uint_eq(rig.matches, 1);
    rig_stop();
}
END_TEST

START_TEST(a_checksum_of_layers_sees_through_them)
{
    rig_start("mkdir d; echo 1 >d/a; echo 2 >other");
    SUCCEEDS(copy(".", "/"));
    struct digest first = checksum(in_image("/d"));
    SUCCEEDS(copy("other", "/elsewhere"));
    ck_assert(!changes_checksum(in_image("/d"), "true") && digest_equal(&first, &rig.digest));
    SUCCEEDS(copy_with(in_context("d/a"), "/d/a", (FilesRequest){.chown = "1"}));
    checksum(in_image("/d"));
    ck_assert(!digest_equal(&first, &rig.digest));
    rig_stop();
}
END_TEST

START_TEST(the_digest_cache_does_not_hide_a_change)
{
    rig_start("head -c 2000000 /dev/zero >big; touch -d @1 big");
    CLEANUP(freep) char *cache = xasprintf("%s/digests", rig.dir);
    FilesSource s = in_context(".");
    struct stat st = {0};
    struct digest uncached = checksum(s);
    s.digest_cache = cache;
    while (st.st_size == 0) { /* a file of this very clock tick is not cached yet */
        checksum(s);
        ck_assert_int_eq(stat(cache, &st), 0);
    }
    ck_assert(!changes_checksum(s, "true") && digest_equal(&uncached, &rig.digest));
    ck_assert(
        changes_checksum(s, "printf x | dd of=big conv=notrunc status=none; touch -d @1 big"));
    rig_stop();
}
END_TEST

START_TEST(an_operation_ends_when_it_or_its_workspace_is_cancelled)
{
    static const char zeros[4096];
    rig_start("touch a");
    struct files_op *op = files_unpack_context(rig.w, NULL, on_result, NULL);
    files_feed(op, zeros, sizeof(zeros));
    SUCCEEDS(copy("a", "/")); /* meanwhile it waits for more */
    files_cancel(op);
    FAILS(finish(op), ERR_CANCELED, "canceled");
    SUCCEEDS(copy("a", "/b"));
    files_unpack_context(rig.w, NULL, on_result, NULL);
    rig_stop();
    ck_assert_int_eq(rig.rv, ERR_CANCELED);
}
END_TEST

static pid_t first_child_of(pid_t parent)
{
    CLEANUP(buf_done) struct buf children = {0};
    CLEANUP(freep) char *path = xasprintf("/proc/%d/task/%d/children", parent, parent);
    SUCCEEDS(fs_read_file(AT_FDCWD, path, 100, &children, &rig.e));
    pid_t child = (pid_t)strtol(buf_str(&children), NULL, 10);
    ck_assert_int_gt(child, 0);
    return child;
}

/* No bytes at all are a valid message, too. */
START_TEST(an_operation_that_is_killed_has_not_succeeded)
{
    rig_start("touch a");
    struct files_op *op = files_unpack_context(rig.w, NULL, on_result, NULL);
    SUCCEEDS(copy("a", "/")); /* so the server has forked for `op`, which waits for input */
    ck_assert_int_eq(kill(first_child_of(first_child_of(getpid())), SIGKILL), 0);
    FAILS(finish(op), ERR_INTERNAL, "without a result");
    rig_stop();
}
END_TEST

START_TEST(a_server_that_has_died_is_started_again)
{
    rig_start("touch a");
    pid_t server = first_child_of(getpid());
    ck_assert_int_eq(kill(server, SIGKILL), 0);
    ck_assert_int_eq(waitid(P_PID, (id_t)server, &(siginfo_t){0}, WEXITED | WNOWAIT), 0);
    SUCCEEDS(copy("a", "/"));
    rig_stop();
}
END_TEST

START_TEST(a_full_disk_fails_the_step_and_says_so)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    rig_start("head -c 3000000 /dev/zero >big");
    ck_assert_int_eq(mount("tmpfs", "work", "tmpfs", 0, "size=4m"), 0);
    FAILS(copy("big", "/"), ERR_IO, "No space left on device");
    ck_assert_int_eq(umount2("work", MNT_DETACH), 0);
    rig_stop();
}
END_TEST

UNIT_MAIN("agent/swarm-build/files/context", a_context_is_a_tar_or_a_dockerfile,
          a_dockerfile_is_read_only_from_inside_the_context, dockerignore_deletes_what_it_excludes,
          a_checksum_covers_what_would_be_copied_and_nothing_else,
          a_checksum_of_layers_sees_through_them, the_digest_cache_does_not_hide_a_change,
          an_operation_ends_when_it_or_its_workspace_is_cancelled,
          an_operation_that_is_killed_has_not_succeeded, a_server_that_has_died_is_started_again,
          a_full_disk_fails_the_step_and_says_so)
