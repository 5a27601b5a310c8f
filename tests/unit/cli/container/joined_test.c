/* joined_test.c - how long we wait for a connection that has gone silent. Replaces poll(). */
#include "cli/container/joined.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/base/app.h"
#include "tests/lib/unit.h"

static int64_t asked_ms; /* the sum of all timeouts, to which a stall of the machine adds nothing */

int poll(struct pollfd *fds, nfds_t nfds, int timeout)
{
    ck_assert_int_ge(timeout, 0);
    asked_ms += timeout;
    const struct timespec limit = {.tv_sec = timeout / 1000, .tv_nsec = timeout % 1000 * 1000000L};
    return ppoll(fds, nfds, &limit, NULL);
}

START_TEST(a_connection_without_heartbeats_is_given_up_within_3_s)
{
    struct app app = {0};
    struct err e = {0};
    int ends[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    const struct joined j = {.fd = ends[0], .has_heartbeats = true};
    int64_t began_ms = app_monotonic_ms();

    ck_assert_int_eq(joined_run(&app, &j, &e), ERR_UNAVAILABLE);

    ck_assert_ptr_nonnull(strstr(e.msg, "the connection was lost"));
    ck_assert_int_gt(app_monotonic_ms() - began_ms, 2000);
    ck_assert_int_lt(asked_ms, 3000);
    close(ends[0]);
    close(ends[1]);
}
END_TEST

UNIT_MAIN("cli/joined", a_connection_without_heartbeats_is_given_up_within_3_s)
