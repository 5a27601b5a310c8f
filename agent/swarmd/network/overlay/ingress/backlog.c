/* backlog.c - see backlog.h. */
#include "agent/swarmd/network/overlay/ingress/backlog.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"

void backlog_add(struct backlog *b, const struct ip *gone, size_t n, bool is_urgent,
                 uint64_t now_ms)
{
    if (n == 0)
        return;
    if (b->n == 0)
        b->first_ms = now_ms;
    b->last_ms = now_ms;
    b->is_urgent = b->is_urgent || is_urgent;
    b->gone = xreallocarray(b->gone, b->n + n, sizeof(*b->gone));
    memcpy(b->gone + b->n, gone, n * sizeof(*gone));
    b->n += n;
}

static bool is_among(struct ip ip, const struct ip *v, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (ip_equal(v[i], ip))
            return true;
    return false;
}

void backlog_remove(struct backlog *b, const struct ip *back, size_t n)
{
    size_t kept = 0;
    for (size_t i = 0; i < b->n; i++)
        if (!is_among(b->gone[i], back, n))
            b->gone[kept++] = b->gone[i];
    b->n = kept;
}

uint64_t backlog_wait_ms(const struct backlog *b, uint64_t now_ms)
{
    if (b->n == 0 || b->is_urgent || b->n_flows <= BACKLOG_FEW_FLOWS)
        return 0;
    uint64_t due_ms = b->last_ms + BACKLOG_QUIET_MS;
    if (due_ms > b->first_ms + BACKLOG_WAIT_MS)
        due_ms = b->first_ms + BACKLOG_WAIT_MS;
    return due_ms > now_ms ? due_ms - now_ms : 0;
}

void backlog_clear(struct backlog *b, size_t n_flows)
{
    free(b->gone);
    *b = (struct backlog){.n_flows = n_flows};
}
