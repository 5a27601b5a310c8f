/* command_test.c - tests common/linux/command.c */
#include "common/linux/command.h"

#include <sys/eventfd.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static struct command shell(const char *const *argv)
{
    return (struct command){
        .argv = argv, .output_bytes_max = 1000, .timeout_ms = 30000, .cancel_fd = -1};
}

START_TEST(input_goes_in_and_output_comes_back)
{
    CLEANUP(buf_done) struct buf out = {0};
    struct command c = shell((const char *const[]){"sh", "-c", "echo note >&2; cat", NULL});
    c.input = "rules\n";
    buf_adds(&out, "old");
    ck_assert_int_eq(command_run(&c, &out, NULL), 0);
    ck_assert_str_eq(buf_str(&out), "rules\n");
}
END_TEST

START_TEST(a_failure_has_the_first_line_of_the_message)
{
    CLEANUP(buf_done) struct buf out = {0};
    struct err e = {0};
    struct command c = shell((const char *const[]){"sh", "-c", "printf 'a\\nb' >&2; exit 2", NULL});
    ck_assert_int_eq(command_run(&c, &out, &e), ERR_IO);
    ck_assert_str_eq(e.msg, "sh failed: a");
    c = shell((const char *const[]){"no-such-program", NULL});
    ck_assert_int_eq(command_run(&c, &out, &e), ERR_NOT_FOUND);
}
END_TEST

START_TEST(a_program_that_does_not_end_is_killed)
{
    CLEANUP(buf_done) struct buf out = {0};
    struct command c = shell((const char *const[]){"yes", NULL});
    ck_assert_int_eq(command_run(&c, &out, NULL), ERR_LIMIT);
    c = shell((const char *const[]){"sleep", "1000", NULL});
    CLEANUP(closep) int canceled = eventfd(1, EFD_CLOEXEC);
    c.cancel_fd = canceled;
    ck_assert_int_eq(command_run(&c, &out, NULL), ERR_CANCELED);
    c.cancel_fd = -1;
    c.timeout_ms = 10;
    ck_assert_int_eq(command_run(&c, &out, NULL), ERR_TIMEOUT);
}
END_TEST

UNIT_MAIN("common/linux/command", input_goes_in_and_output_comes_back,
          a_failure_has_the_first_line_of_the_message, a_program_that_does_not_end_is_killed)
