/* retry.c - see retry.h. */
#include "agent/swarm-image/registry/retry.h"

#include <time.h>

#define BACKOFF_DOUBLINGS 4

bool retry_again(struct retry *r, const struct limits *l, struct failure f, bool was_served,
                 int64_t now_ms, struct err *e)
{
    if (f.retry == RETRY_NEVER || (f.retry == RETRY_IF_SERVED && !was_served))
        return false;
    if (r->failures++ == 0)
        r->since_ms = now_ms;
    int64_t elapsed_ms = now_ms - r->since_ms;
    if (f.retry_after_ms > 0 && f.retry_after_ms > retry_after_ms_max(l) - elapsed_ms) {
        struct err cause = *e;
        err_set(e, cause.code, "%s (the server asks to try again in %lld s)", cause.msg,
                (long long)(f.retry_after_ms / 1000));
        return false;
    }
    bool is_outage = (f.retry == RETRY_OUTAGE || (was_served && f.retry != RETRY_DAMAGED)) &&
                     r->failures < l->outage_attempts && elapsed_ms < (int64_t)l->outage_ms;
    if (r->failures >= l->attempts && !is_outage)
        return false;
    unsigned doublings = r->failures - 1 < BACKOFF_DOUBLINGS ? r->failures - 1 : BACKOFF_DOUBLINGS;
    r->wait_ms = (int64_t)(l->backoff_ms << doublings);
    if (r->wait_ms < f.retry_after_ms)
        r->wait_ms = f.retry_after_ms;
    return true;
}

int64_t retry_after_ms_max(const struct limits *l)
{
    return 2 * (int64_t)l->outage_ms;
}

int64_t retry_now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}
