/* dial_stdio_test.c - one connection through stdin and stdout; the daemon is a child. */
#include "cli/system/dial_stdio.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/unit.h"

#define MANY_BYTES (4 << 20) /* more than a socket holds */

/* Relays MANY_BYTES to `serve`; returns how many came back. */
static off_t relay_to(void (*serve)(int sock))
{
    int pair[2], status, in = memfd_create("in", 0), out = memfd_create("out", 0);
    ck_assert_int_eq(ftruncate(in, MANY_BYTES), 0);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    pid_t child = fork();
    if (child == 0) {
        close(pair[0]);
        serve(pair[1]);
        _exit(0);
    }
    close(pair[1]);
    struct err e = {0};
    ck_assert_msg(dial_stdio(in, out, pair[0], &e) == 0, "%s", e.msg);
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    off_t n = lseek(out, 0, SEEK_CUR);
    close(pair[0]);
    close(in);
    close(out);
    return n;
}

static void talk_then_listen(int sock)
{
    char bytes[4096] = {0};
    for (size_t n = 0; n < MANY_BYTES; n += sizeof(bytes))
        (void)!write(sock, bytes, sizeof(bytes));
    ssize_t heard = 0;
    for (ssize_t n; (n = read(sock, bytes, sizeof(bytes))) > 0;)
        heard += n;
    if (heard == MANY_BYTES)
        (void)!write(sock, "all", 3);
}

START_TEST(a_daemon_that_talks_before_it_listens_gets_all_and_has_the_last_word)
{
    ck_assert_int_eq(relay_to(talk_then_listen), MANY_BYTES + 3);
}
END_TEST

static void refuse(int sock)
{
    shutdown(sock, SHUT_RD);
    (void)!write(sock, "no", 2);
}

START_TEST(a_daemon_that_takes_no_more_is_heard)
{
    ck_assert_int_eq(relay_to(refuse), 2);
}
END_TEST

START_TEST(it_ends_when_nobody_reads_although_the_daemon_is_silent)
{
    int pair[2], out[2], in = open("/dev/null", O_RDONLY);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    ck_assert_int_eq(pipe(out), 0);
    close(out[0]);
    ck_assert_int_eq(dial_stdio(in, out[1], pair[0], NULL), 0);
    close(in);
    close(out[1]);
    close(pair[0]);
    close(pair[1]);
}
END_TEST

START_TEST(a_stdout_that_does_not_block_loses_nothing)
{
    int pair[2], out[2], status, in = open("/dev/null", O_RDONLY);
    char bytes[60000] = {0};
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    ck_assert_int_eq(write(pair[1], bytes, sizeof(bytes)), sizeof(bytes));
    close(pair[1]);
    ck_assert_int_eq(pipe(out), 0);
    ck_assert_int_gt(fcntl(out[1], F_SETPIPE_SZ, 4096), 0);
    ck_assert_int_eq(fcntl(out[1], F_SETFL, O_NONBLOCK), 0);
    pid_t child = fork();
    if (child == 0)
        _exit(dial_stdio(in, out[1], pair[0], NULL) != 0);
    close(out[1]);
    size_t heard = 0;
    while (read(out[0], bytes, 1) == 1) /* more slowly than it is written */
        heard++;
    ck_assert_uint_eq(heard, sizeof(bytes));
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(status, 0);
}
END_TEST

UNIT_MAIN("cli/dial_stdio", a_daemon_that_talks_before_it_listens_gets_all_and_has_the_last_word,
          a_daemon_that_takes_no_more_is_heard, a_stdout_that_does_not_block_loses_nothing,
          it_ends_when_nobody_reads_although_the_daemon_is_silent)
