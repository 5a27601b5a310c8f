/* relay.c - see relay.h. */
#include "cli/container/relay.h"

#include <errno.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "cli/base/client.h"
#include "cli/base/query.h"
#include "common/mem.h"

/* Not those of job control, nor SIGWINCH, which some servers take for an order to stop. */
static const int relayed[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM};

void relay_init(struct relay *r, struct client *c, const char *container)
{
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < ARRAY_SIZE(relayed); i++)
        sigaddset(&set, relayed[i]);
    *r = (struct relay){.fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK),
                        .client = c,
                        .container = container,
                        .patience_ms = RELAY_PATIENCE_MS};
    if (r->fd >= 0)
        sigprocmask(SIG_BLOCK, &set, &r->blocked_before);
}

/* 0 if none waits. */
static int next_signal(const struct relay *r)
{
    struct signalfd_siginfo info;
    return read(r->fd, &info, sizeof(info)) == sizeof(info) ? (int)info.ssi_signo : 0;
}

void relay_done(struct relay *r)
{
    if (r->fd < 0)
        return;
    while (next_signal(r) != 0)
        continue;
    closep(&r->fd);
    sigprocmask(SIG_SETMASK, &r->blocked_before, NULL);
}

static int pass_on(struct relay *r, const char *name, struct err *e)
{
    const struct itimerspec patience = {
        .it_value = {r->patience_ms / 1000, r->patience_ms % 1000 * 1000000L}};
    CLEANUP(closep) int too_late = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    if (too_late < 0 || timerfd_settime(too_late, 0, &patience, NULL) < 0)
        return err_errno(e, errno, "create a timer");
    struct query q;
    query_init(&q, "/containers/%s/kill", r->container);
    query_add(&q, "signal", name);
    client_set_interrupt(r->client, too_late);
    int rv = client_json(r->client, "POST", query_path(&q), NULL, NULL, e);
    client_set_interrupt(r->client, -1);
    query_done(&q);
    if (rv == ERR_CANCELED)
        return err_set(e, ERR_UNAVAILABLE, "the daemon does not answer");
    return rv == ERR_NOT_FOUND || rv == ERR_EXISTS ? 0 : rv; /* 404, 409: we will hear of its end */
}

int relay_pass_on(struct relay *r, struct err *e)
{
    for (int number; (number = next_signal(r)) != 0;)
        if (pass_on(r, sigabbrev_np(number), e) < 0)
            return err_wrap(e, "forward SIG%s to the container, which may still be running",
                            sigabbrev_np(number));
    return 0;
}
