/* relay_test.c - a signal that does not reach its container is not swallowed. */
#include "cli/container/relay.h"

#include "cli/base/client.h"
#include "tests/lib/unit.h"
#include "tests/unit/cli/server.h"

static struct err e;

static int when_terminated(const char *daemon, unsigned patience_ms)
{
    struct client *c;
    struct relay r;
    ck_assert_int_eq(client_new(&c, daemon, &e), 0);
    relay_init(&r, c, "c1");
    r.patience_ms = patience_ms;
    raise(SIGTERM);
    int rv = relay_pass_on(&r, &e);
    relay_done(&r);
    client_free(c);
    return rv;
}

START_TEST(a_refusal_is_told_but_not_that_the_container_has_ended)
{
    pid_t server = given_server(
        (const char *[]){"HTTP/1.1 409 X\r\n\r\n{\"message\":\"container c1 is not running\"}",
                         "HTTP/1.1 404 X\r\n\r\n{\"message\":\"No such container: c1\"}",
                         "HTTP/1.1 403 X\r\n\r\n{\"message\":\"revoked\"}", NULL});
    ck_assert_int_eq(when_terminated(host, RELAY_PATIENCE_MS), 0);
    ck_assert_int_eq(when_terminated(host, RELAY_PATIENCE_MS), 0);
    ck_assert_int_eq(when_terminated(host, RELAY_PATIENCE_MS), ERR_DENIED);
    ck_assert_str_eq(e.msg,
                     "forward SIGTERM to the container, which may still be running: revoked");
    then_server_is_done(server);
}
END_TEST

START_TEST(a_daemon_that_hangs_is_not_waited_for_without_end)
{
    signal(SIGPIPE, SIG_IGN); /* the server's, which will answer nobody */
    pid_t server = given_server((const char *[]){"", NULL});
    ck_assert_int_eq(kill(server, SIGSTOP), 0);
    ck_assert_int_eq(waitpid(server, NULL, WUNTRACED), server);
    ck_assert_int_eq(when_terminated(host, 10), ERR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(e.msg, "does not answer"));
    ck_assert_int_eq(kill(server, SIGCONT), 0);
    then_server_is_done(server);
}
END_TEST

UNIT_MAIN("cli/relay", a_refusal_is_told_but_not_that_the_container_has_ended,
          a_daemon_that_hangs_is_not_waited_for_without_end)
