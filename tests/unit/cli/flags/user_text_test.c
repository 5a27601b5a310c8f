/* user_text_test.c - an env file reads the same whichever editor saved it. */
#include "cli/flags/user_text.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/spec/spec_items.h"
#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define BYTES(literal) literal, sizeof(literal) - 1

static int read_env_file(const char *bytes, size_t len, char ***ret, struct err *e)
{
    CLEANUP(closep) int fd = memfd_create("env", MFD_CLOEXEC);
    ck_assert_int_eq(write(fd, bytes, len), (ssize_t)len);
    CLEANUP(freep) char *path = xasprintf("/proc/self/fd/%d", fd);
    return item_read_env_file(path, ret, e);
}

static void then_has_both_variables(const char *bytes, size_t len)
{
    char **lines = NULL;
    ck_assert_int_eq(read_env_file(bytes, len, &lines, NULL), 0);
    ck_assert_uint_eq(strv_len(lines), 2);
    ck_assert_str_eq(lines[0], "X=1");
    ck_assert_str_eq(lines[1], "Y=\xc3\xbc z");
    strv_free(lines);
}

static void then_is_refused(const char *bytes, size_t len, const char *reason)
{
    char **lines = NULL;
    struct err e = {0};
    ck_assert_int_eq(read_env_file(bytes, len, &lines, &e), ERR_INVALID);
    ck_assert_msg(strstr(e.msg, reason) != NULL, "%s", e.msg);
}

START_TEST(encodings_and_line_ends_make_no_difference)
{
    then_has_both_variables(BYTES("X=1\nY=\xc3\xbc z\n"));
    then_has_both_variables(BYTES("\xef\xbb\xbfX=1\r\n\r\nY=\xc3\xbc z"));
    then_has_both_variables(BYTES("\xef\xbb\xbf# a comment\rX=1\rY=\xc3\xbc z\r"));
    then_has_both_variables(BYTES("\xff\xfeX\0=\0001\0\r\0\n\0Y\0=\0\xfc\0 \0z\0"));
}
END_TEST

START_TEST(a_line_that_would_be_misread_is_refused)
{
    then_is_refused(BYTES("X=1\nexport Y=2\n"), "line 2 has white space in its name");
    then_is_refused(BYTES("X = 1\n"), "line 1 has white space in its name");
    then_is_refused(BYTES("X=1\0\nY=2\n"), "NUL byte");
}
END_TEST

UNIT_MAIN("cli/flags/user_text", encodings_and_line_ends_make_no_difference,
          a_line_that_would_be_misread_is_refused)
