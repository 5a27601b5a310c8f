/* relay.c - see relay.h. */
#include "cli/relay.h"

#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "cli/client.h"
#include "cli/query.h"
#include "common/mem.h"

/* Not those of job control, nor SIGWINCH, which some servers take for an order to stop. */
static const int relayed[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM};

void relay_init(struct relay *r, struct client *c, const char *container)
{
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < ARRAY_SIZE(relayed); i++)
        sigaddset(&set, relayed[i]);
    *r = (struct relay){
        .fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK), .client = c, .container = container};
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

void relay_pass_on(struct relay *r)
{
    for (int number; (number = next_signal(r)) != 0;) {
        struct query q;
        query_init(&q, "/containers/%s/kill", r->container);
        query_add(&q, "signal", sigabbrev_np(number));
        /* It may have ended just now: we will hear of that. */
        (void)client_json(r->client, "POST", query_path(&q), NULL, NULL, NULL);
        query_done(&q);
    }
}
