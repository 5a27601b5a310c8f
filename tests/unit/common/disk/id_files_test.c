/* id_files_test.c - small files that a restarted daemon finds again. */
#include "common/disk/id_files.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/loop.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static struct loop *loop;
static struct id_files *files;
static char dir[] = "/tmp/id_files_test-XXXXXX";
static const struct id one = {{1}}, two = {{2}};

static void open_files(void)
{
    struct err e = {0};
    ck_assert_msg(id_files_new(&files, loop, dir, "things on disk", &e) == 0, "%s", e.msg);
}

static void given(void)
{
    loop = loop_manual_new(1, 0);
    ck_assert_ptr_nonnull(mkdtemp(dir));
    open_files();
}

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

static void close_files(void)
{
    bool closed = false;
    id_files_close(files, on_closed, &closed);
    loop_manual_advance(loop, 10);
    ck_assert(closed);
}

static void done(void)
{
    close_files();
    loop_free(loop);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, dir, NULL), 0);
}

static void put(struct id id, const char *suffix, const char *text)
{
    id_files_put(files, id, suffix, (uint8_t *)xstrdup(text), strlen(text));
}

static void then_is(struct id id, const char *suffix, const char *text)
{
    CLEANUP(buf_done) struct buf b = {0};
    struct err e = {0};
    int rv = id_files_read(files, id, suffix, 100, &b, &e);
    ck_assert_int_eq(rv, text != NULL);
    if (text != NULL)
        ck_assert_str_eq(buf_str(&b), text);
}

static int count(void *arg, struct id id, struct err *e)
{
    (void)e;
    ck_assert(id_equal(id, one) || id_equal(id, two));
    ++*(int *)arg;
    return 0;
}

START_TEST(what_was_put_is_found_after_a_restart)
{
    int n = 0;
    given();
    put(one, ".a", "first");
    put(one, ".a", "second");
    put(two, ".a", "other");
    put(two, ".b", "of another kind");
    put(one, ".gone", "x");
    id_files_remove(files, one, ".gone");
    id_files_remove(files, two, ".never");
    close_files();
    open_files();
    then_is(one, ".a", "second");
    then_is(two, ".b", "of another kind");
    then_is(one, ".gone", NULL);
    ck_assert_int_eq(id_files_each(files, ".a", count, &n, NULL), 0);
    ck_assert_int_eq(n, 2);
    done();
}
END_TEST

START_TEST(what_is_too_large_or_makes_no_sense_is_moved_aside)
{
    char large[200], path[128];
    given();
    memset(large, 'x', sizeof(large) - 1);
    large[sizeof(large) - 1] = '\0';
    put(one, ".a", large);
    put(two, ".a", "nonsense");
    then_is(one, ".a", NULL);
    snprintf(path, sizeof(path), "%s/%s.a.bad", dir, id_text(one).s);
    ck_assert_int_eq(access(path, F_OK), 0);
    id_files_move_aside(files, two, ".a", "not what it should be");
    then_is(two, ".a", NULL);
    done();
}
END_TEST

START_TEST(a_write_that_fails_is_tried_again)
{
    char path[128], inside[160];
    given();
    /* A directory in its place: no file can be renamed onto that. */
    snprintf(path, sizeof(path), "%s/%s.b", dir, id_text(one).s);
    snprintf(inside, sizeof(inside), "%s/x", path);
    ck_assert_int_eq(mkdir(path, 0700), 0);
    ck_assert_int_eq(mkdir(inside, 0700), 0);
    put(one, ".b", "at last");
    ck_assert_int_eq(rmdir(inside), 0);
    ck_assert_int_eq(rmdir(path), 0);
    then_is(one, ".b", NULL);
    loop_manual_advance(loop, 1000);
    then_is(one, ".b", "at last");
    done();
}
END_TEST

START_TEST(others_may_not_read_them)
{
    struct stat st;
    char path[128];
    given();
    put(one, ".a", "secret");
    snprintf(path, sizeof(path), "%s/%s.a", dir, id_text(one).s);
    ck_assert_int_eq(stat(path, &st), 0);
    ck_assert_uint_eq(st.st_mode & 0777, 0600);
    done();
}
END_TEST

UNIT_MAIN("common/id_files", what_was_put_is_found_after_a_restart,
          what_is_too_large_or_makes_no_sense_is_moved_aside, a_write_that_fails_is_tried_again,
          others_may_not_read_them)
