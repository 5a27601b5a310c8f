/* reclaim.c - see reclaim.h. */
#include "agent/executor/reclaim.h"

#include <stdlib.h>

#include "agent/container/container.h"
#include "common/log.h"
#include "common/mem.h"

/* Until then its task may still be reporting the end, and an update reading its log tail. */
#define ENDED_NS_MIN 3000000000LL

static bool is_reclaimable(struct unit *u, int64_t now_ns)
{
    if (u->standalone != NULL || !u->claimed || u->phase != UNIT_ENDED || u->step != NULL ||
        u->end != NULL)
        return false;
    return llabs(now_ns - unit_view(u).finished_ns) >= ENDED_NS_MIN;
}

size_t runner_reclaim(struct runner *r)
{
    int64_t now_ns = loop_wall_ns(r->loop);
    size_t candidates = 0, n = 0;
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        candidates += is_reclaimable(u, now_ns);
    LIST_FOR_EACH(u, &r->units, struct unit, link) {
        if (n == (candidates + 3) / 4)
            break;
        if (!is_reclaimable(u, now_ns))
            continue;
        log_info("container %.12s: its task has ended and the disk is nearly full -> removed",
                 u->id);
        u->keeps_volumes = true;
        run_remove(u);
        n++;
    }
    return n;
}
