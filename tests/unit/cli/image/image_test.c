/* image_test.c - what `image save -o` leaves behind. */
#include "cli/image/image.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>

#include "common/buf.h"
#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/said.h"
#include "tests/unit/cli/server.h"

#define ARCHIVE(text) "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n" text
#define REFUSED       "HTTP/1.1 501 X\r\nContent-Length: 0\r\n\r\n"

static char files[] = "/tmp/swarm-save-XXXXXX";
static char backup[64], link_to_it[64], pipe_there[64];

static void given_a_backup(void)
{
    ck_assert_ptr_nonnull(mkdtemp(files));
    (void)snprintf(backup, sizeof(backup), "%s/backup.tar", files);
    (void)snprintf(link_to_it, sizeof(link_to_it), "%s/link", files);
    (void)snprintf(pipe_there, sizeof(pipe_there), "%s/pipe", files);
    ck_assert_int_eq(fs_write_file(AT_FDCWD, backup, "old", 3, 0600, NULL), 0);
    ck_assert_int_eq(symlink(backup, link_to_it), 0);
    ck_assert_int_eq(mkfifo(pipe_there, 0600), 0);
}

/* The exit code of a save that the server answers so. */
static int save(const char *to, const char *answer)
{
    pid_t pid = given_server((const char *const[]){answer, NULL});
    struct said s = run(host, (const char *const[]){"image", "save", "-o", to, "web", NULL});
    then_server_is_done(pid);
    said_done(&s);
    return s.code;
}

static void then_it_reads(const char *path_there, const char *text)
{
    struct buf b = {0};
    ck_assert_int_eq(fs_read_file(AT_FDCWD, path_there, 100, &b, NULL), 0);
    ck_assert_str_eq(buf_str(&b), text);
    buf_done(&b);
}

static void then_nothing_else_is_there(void)
{
    glob_t found;
    CLEANUP(freep) char *pattern = xasprintf("%s/*", files);
    ck_assert_int_eq(glob(pattern, 0, NULL, &found), 0);
    ck_assert_uint_eq(found.gl_pathc, 3);
    globfree(&found);
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, files, NULL), 0);
}

START_TEST(a_backup_outlives_a_save_that_fails)
{
    given_a_backup();
    ck_assert_int_eq(save(backup, REFUSED), EXIT_ERROR);
    then_it_reads(backup, "old");
    ck_assert_int_eq(save(backup, ARCHIVE("ne")), EXIT_NO_MANAGER); /* cut short */
    then_it_reads(backup, "old");
    then_nothing_else_is_there();
}
END_TEST

START_TEST(a_whole_archive_takes_the_old_ones_place)
{
    struct stat st;
    given_a_backup();
    ck_assert_int_eq(save(link_to_it, ARCHIVE("new")), EXIT_DONE);
    then_it_reads(backup, "new");
    ck_assert_int_eq(lstat(link_to_it, &st), 0);
    ck_assert(S_ISLNK(st.st_mode));
    then_nothing_else_is_there();
}
END_TEST

START_TEST(what_is_no_file_is_written_into_and_stays)
{
    char text[4] = "";
    given_a_backup();
    CLEANUP(closep) int reader = open(pipe_there, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    ck_assert_int_eq(save(pipe_there, ARCHIVE("new")), EXIT_DONE);
    ck_assert_int_eq(read(reader, text, sizeof(text)), 3);
    ck_assert_str_eq(text, "new");
    ck_assert_int_eq(save(pipe_there, REFUSED), EXIT_ERROR);
    then_nothing_else_is_there();
}
END_TEST

UNIT_MAIN("cli/image", a_backup_outlives_a_save_that_fails,
          a_whole_archive_takes_the_old_ones_place, what_is_no_file_is_written_into_and_stays)
