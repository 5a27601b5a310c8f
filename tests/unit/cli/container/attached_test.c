/* attached_test.c - a whole conversation: the test is the daemon, a child is the command line. */
#include "cli/container/attached.h"

#include <pty.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define DONE "HTTP/1.1 204 X\r\n\r\n"

static int listener, streams, end;
static pid_t child;
static char socket_path[64];

static void say(int fd, const char *text)
{
    ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
}

static void then_hears(int fd, const char *text)
{
    char heard[1024] = "";
    ck_assert_int_gt(read(fd, heard, sizeof(heard) - 1), 0);
    ck_assert_msg(strstr(heard, text) != NULL, "%s is not in %s", text, heard);
}

static int then_asks(const char *what, const char *answer)
{
    int fd = accept(listener, NULL, NULL);
    then_hears(fd, what);
    say(fd, answer);
    return fd;
}

/* `terminal`: the child's own; -1 for none. The container has started when this returns. */
static void given_a_client(int terminal, const char *detach_keys)
{
    struct sockaddr_un sun = {.sun_family = AF_UNIX};
    (void)snprintf(socket_path, sizeof(socket_path), "/tmp/swarm-attached-%d", getpid());
    memcpy(sun.sun_path, socket_path, sizeof(socket_path));
    listener = socket(AF_UNIX, SOCK_STREAM, 0);
    ck_assert_int_eq(bind(listener, (struct sockaddr *)&sun, sizeof(sun)), 0);
    ck_assert_int_eq(listen(listener, 8), 0);
    if ((child = fork()) == 0) {
        struct err e = {0};
        struct app a = {.out = stdout, .err = stderr};
        bool tty = terminal >= 0;
        const struct attached at = {.id = "c1",
                                    .detach_keys = detach_keys,
                                    .in = tty,
                                    .out = true,
                                    .tty = tty,
                                    .starts = true,
                                    .relays = true};
        if (tty && (setsid() < 0 || ioctl(terminal, TIOCSCTTY, 0) < 0 || dup2(terminal, 0) < 0 ||
                    dup2(terminal, 1) < 0))
            _exit(99);
        close(listener);
        _exit(client_new(&a.client, xasprintf("unix://%s", socket_path), &e) < 0
                  ? 99
                  : attached_run(&a, &at, NULL, &e));
    }
    streams = then_asks(detach_keys != NULL ? "/c1/attach?detachKeys=" : "/c1/attach?std",
                        "HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n");
    end = then_asks("/c1/wait?condition=next-exit ",
                    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
    close(then_asks("/c1/start ", DONE));
}

static void then_it_ends_with(int code)
{
    int status;
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    unlink(socket_path);
    ck_assert(WIFEXITED(status));
    ck_assert_int_eq(WEXITSTATUS(status), code);
}

START_TEST(signals_are_the_containers_until_it_has_ended)
{
    given_a_client(-1, NULL);
    kill(child, SIGINT);
    close(then_asks("/c1/kill?signal=INT ", DONE));
    close(streams);
    for (int i = 0; i < 2; i++) { /* by the second, it has seen the streams end */
        kill(child, SIGTERM);
        close(then_asks("/c1/kill?signal=TERM ", DONE));
    }
    say(end, "11\r\n{\"StatusCode\":42}\r\n0\r\n\r\n");
    then_it_ends_with(42);
}
END_TEST

START_TEST(a_terminal_tells_its_size_and_can_be_left)
{
    int keyboard, terminal;
    struct termios after;
    ck_assert_int_eq(
        openpty(&keyboard, &terminal, NULL, NULL, &(struct winsize){.ws_row = 33, .ws_col = 99}),
        0);
    given_a_client(terminal, NULL);
    close(then_asks("/c1/resize?h=33&w=99 ", DONE));
    say(streams, "# ");
    then_hears(keyboard, "# ");
    ck_assert_int_eq(ioctl(keyboard, TIOCSWINSZ, &(struct winsize){.ws_row = 20, .ws_col = 70}), 0);
    close(then_asks("/c1/resize?h=20&w=70 ", DONE));

    say(keyboard, "a\x10");
    then_hears(streams, "a");
    say(keyboard, "z\x10");
    then_hears(streams, "\x10z"); /* that ctrl-p was the container's */
    say(keyboard, "\x11");
    then_it_ends_with(0);
    ck_assert_int_eq(read(streams, (char[1]){0}, 1), 0);
    ck_assert_int_eq(tcgetattr(keyboard, &after), 0);
    ck_assert((after.c_lflag & ICANON) != 0);
}
END_TEST

START_TEST(other_detach_keys_replace_the_default)
{
    int keyboard, terminal;
    ck_assert_int_eq(openpty(&keyboard, &terminal, NULL, NULL, NULL), 0);
    given_a_client(terminal, "ctrl-a,ctrl-a,x");
    say(streams, "# ");
    then_hears(keyboard, "# ");
    say(keyboard, "\x10\x11\x01\x01\x01");
    then_hears(streams, "\x10\x11\x01");
    say(keyboard, "x");
    then_it_ends_with(0);
    ck_assert_int_eq(read(streams, (char[1]){0}, 1), 0);
}
END_TEST

UNIT_MAIN("cli/attached", other_detach_keys_replace_the_default,
          signals_are_the_containers_until_it_has_ended, a_terminal_tells_its_size_and_can_be_left)
