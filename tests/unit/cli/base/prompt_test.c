/* prompt_test.c - a key that is pasted as soon as its question appears. */
#include "cli/base/prompt.h"

#include <pty.h>
#include <stdio.h>
#include <termios.h>
#include <unistd.h>

#include "tests/lib/unit.h"

static int keyboard, terminal;

static ssize_t paste(void *cookie, const char *shown, size_t n)
{
    struct termios now;
    (void)cookie;
    if (shown[0] != '\n') {
        ck_assert_int_eq(tcgetattr(terminal, &now), 0);
        ck_assert_uint_eq(now.c_lflag & ECHO, 0);
        ck_assert_int_eq(write(keyboard, "hush\n", 5), 5);
    }
    return (ssize_t)n;
}

START_TEST(a_key_that_comes_at_once_is_read_and_not_shown)
{
    char key[16];
    FILE *before = stderr;
    ck_assert_int_eq(openpty(&keyboard, &terminal, NULL, NULL, NULL), 0);
    ck_assert_int_eq(dup2(terminal, STDIN_FILENO), STDIN_FILENO);
    stderr = fopencookie(NULL, "w", (cookie_io_functions_t){.write = paste});
    ck_assert(prompt_key("Key: ", key, sizeof(key)));
    ck_assert_int_eq(fclose(stderr), 0);
    stderr = before;
    ck_assert_str_eq(key, "hush");
}
END_TEST

UNIT_MAIN("cli/prompt", a_key_that_comes_at_once_is_read_and_not_shown)
