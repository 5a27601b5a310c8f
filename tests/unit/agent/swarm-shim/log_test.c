/* log_test.c - a container's log on a disk that has no room: a tmpfs of its own, in a mount
 * namespace of its own. Needs root. */
#include "agent/swarm-shim/log.h"

#include <fcntl.h>
#include <jansson.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static char dir[64];
static int dirfd_, pipe_in;
#define LOG_FILE "c1-json.log"

static struct log logger;
static struct log_stream stream = {.name = "stdout"};

static void given_disk(const char *options)
{
    int ends[2];
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    snprintf(dir, sizeof(dir), "/tmp/swarm-log-test-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    ck_assert_int_eq(mount("tmpfs", dir, "tmpfs", 0, options), 0);
    dirfd_ = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_eq(pipe2(ends, O_CLOEXEC | O_NONBLOCK), 0);
    stream.fd = ends[0];
    pipe_in = ends[1];
}

static void done(void)
{
    close(logger.fd);
    close(dirfd_);
    close(pipe_in);
    close(stream.fd);
    ck_assert_int_eq(umount2(dir, MNT_DETACH), 0);
    ck_assert_int_eq(rmdir(dir), 0);
}

static void say(unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++) {
        char line[128];
        int n = snprintf(line, sizeof(line), "line %06u of what the container says\n", i);
        ck_assert_int_eq(write(pipe_in, line, (size_t)n), n);
        while (log_pump(&logger, &stream) == LOG_MORE)
            ;
    }
}

struct found {
    unsigned lines, last, notices, told;
};

/* Every line of the file is whole; those of the container come in order. */
static struct found read_log(const char *name)
{
    struct found f = {0};
    struct buf b = {0};
    struct err e = {0};
    ck_assert_msg(fs_read_file(dirfd_, name, 1 << 20, &b, &e) == 0, "%s", e.msg);
    CLEANUP(freep) char *all = buf_steal_str(&b);
    char *at = NULL;
    for (char *l = strtok_r(all, "\n", &at); l != NULL; l = strtok_r(NULL, "\n", &at)) {
        json_error_t why;
        json_t *j = json_loads(l, 0, &why);
        ck_assert_msg(j != NULL, "%s: '%s'", why.text, l);
        const char *text = json_string_value(json_object_get(j, "log"));
        unsigned n;
        if (sscanf(text, "line %u", &n) == 1) {
            ck_assert(f.lines == 0 || n > f.last);
            f.last = n;
            f.lines++;
        } else {
            ck_assert_int_eq(sscanf(text, "%u lines are lost", &n), 1);
            f.told += n;
            f.notices++;
        }
        json_decref(j);
    }
    return f;
}

START_TEST(a_full_disk_costs_lines_and_the_log_says_how_many)
{
    given_disk("size=256k");
    int ballast = openat(dirfd_, "ballast", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_eq(fallocate(ballast, 0, 0, 200 * 1024), 0);
    ck_assert(log_open(&logger, dirfd_, &(struct log_settings){.name = LOG_FILE}));
    say(0, 2000);
    struct found f = read_log(LOG_FILE);
    ck_assert_uint_gt(f.lines, 100);
    ck_assert_uint_lt(f.lines, 1000);
    ck_assert_int_eq(ftruncate(ballast, 0), 0);
    close(ballast);
    say(2000, 2100);
    f = read_log(LOG_FILE);
    ck_assert_uint_eq(f.last, 2099);
    ck_assert_uint_eq(f.notices, 1);
    ck_assert_uint_eq(f.lines + f.told, 2100);
    done();
}
END_TEST

START_TEST(a_rotation_that_fails_takes_no_older_log_away)
{
    given_disk("size=1m,nr_inodes=5"); /* the root's, two of logs, two of others */
    ck_assert(
        log_open(&logger, dirfd_,
                 &(struct log_settings){.name = LOG_FILE, .max_bytes = 4096, .max_files = 3}));
    say(0, 80);
    struct found old = read_log(LOG_FILE ".1");
    ck_assert_uint_gt(old.lines, 10);
    int others[4], n = 0;
    for (char name[] = "a"; n < 4; n++, name[0]++)
        if ((others[n] = openat(dirfd_, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) < 0)
            break;
    ck_assert_int_lt(n, 4);
    unsigned before = read_log(LOG_FILE).last;
    say(80, 280);
    ck_assert_uint_eq(read_log(LOG_FILE ".1").lines, old.lines);
    ck_assert_uint_eq(read_log(LOG_FILE).last, 279);
    ck_assert_uint_gt(279, before);
    while (n-- > 0)
        close(others[n]);
    ck_assert_int_eq(unlinkat(dirfd_, "a", 0), 0);
    say(280, 281);
    ck_assert_uint_eq(read_log(LOG_FILE).lines, 1);
    ck_assert_uint_eq(read_log(LOG_FILE ".1").last, 279);
    done();
}
END_TEST

UNIT_MAIN("agent/swarm-shim/log", a_full_disk_costs_lines_and_the_log_says_how_many,
          a_rotation_that_fails_takes_no_older_log_away)
