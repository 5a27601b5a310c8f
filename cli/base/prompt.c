/* prompt.c - see prompt.h. */
#include "cli/base/prompt.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "common/fs.h"

#define LINE_BYTES_MAX 65536

/* Ctrl-C must not leave the terminal without echo, so it is read as a character that ends the
 * line, and becomes a signal afterwards. */
int prompt_line(int tty, const char *question, enum prompt_echo echo, struct buf *ret,
                struct err *e)
{
    struct termios old;
    if (tcgetattr(tty, &old) < 0)
        return err_errno(e, errno, "the terminal");
    struct termios asking = old;
    asking.c_lflag &= ~(tcflag_t)(echo == PROMPT_ECHO ? ISIG : ECHO | ISIG);
    asking.c_cc[VEOL] = old.c_cc[VINTR];
    (void)tcsetattr(tty, TCSAFLUSH, &asking);
    (void)fs_write_all(STDERR_FILENO, question, strlen(question), NULL);
    uint8_t *line = buf_reserve(ret, LINE_BYTES_MAX);
    ssize_t n = read(tty, line, LINE_BYTES_MAX);
    (void)tcsetattr(tty, TCSAFLUSH, &old);
    bool has_line_end = n > 0 && line[n - 1] == '\n';
    if (echo == PROMPT_NO_ECHO || !has_line_end)
        (void)fs_write_all(STDERR_FILENO, "\n", 1, NULL);
    if (n > 0 && line[n - 1] == old.c_cc[VINTR]) {
        (void)raise(SIGINT);
        return err_set(e, ERR_CANCELED, "interrupted");
    }
    ret->len = n > 0 ? (size_t)n - has_line_end : 0;
    return 0;
}

/* The first line that is not blank. A key is ASCII, so a byte order mark and the zeros of UTF-16
 * can be left out. Reads no further: the writer may keep the pipe open. */
static void read_key_line(bool is_typed, char *line, int size)
{
    int n = 0;
    for (int c = getchar(); c != EOF && n < size - 1; c = getchar()) {
        if ((c == '\n' || c == '\r') && (n > 0 || is_typed))
            break;
        if (c != '\0' && (n > 0 || (c > ' ' && c <= '~')))
            line[n++] = (char)(c <= '~' ? c : '?');
    }
    line[n] = '\0';
}

bool prompt_key(const char *question, char *line, int size)
{
    struct termios old;
    bool tty = tcgetattr(STDIN_FILENO, &old) == 0;
    if (tty) {
        struct termios silent = old;
        silent.c_lflag &= ~(tcflag_t)ECHO;
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent); /* drops what was typed so far */
        (void)fputs(question, stderr);
        (void)fflush(stderr);
    }
    read_key_line(tty, line, size);
    if (tty) {
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &old);
        (void)fputc('\n', stderr);
    }
    return line[0] != '\0';
}
