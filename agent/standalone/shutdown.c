/* shutdown.c - see shutdown.h. */
#include "agent/standalone/shutdown.h"

#include "agent/standalone/standalone.h"

/* For `--stop-timeout -1`: a shutdown does not wait for ever. */
#define UNLIMITED_GRACE_NS (INT64_C(600) * 1000000000)

static int64_t grace_ns(const struct unit *u)
{
    return run_grace_ns(u) >= 0 ? run_grace_ns(u) : UNLIMITED_GRACE_NS;
}

void runner_hold_restarts(struct runner *r)
{
    r->holds_restarts = true;
}

size_t runner_stop_standalones(struct runner *r)
{
    size_t left = 0;
    LIST_FOR_EACH(u, &r->units, struct unit, link) {
        const struct standalone *s = u->standalone;
        if (s == NULL)
            continue;
        if (u->phase == UNIT_RUNNING && !u->stopping)
            run_halt(u, run_stop_signal(u), grace_ns(u));
        /* The stages before and after these wait for a manager, and nothing of it runs in them. */
        bool is_at_work = s->stage >= STAGE_MOUNTING && s->stage <= STAGE_CLEARING;
        left += is_at_work || s->is_saving || unit_volumes_are_detaching(u) ? 1 : 0;
    }
    return left;
}

uint64_t runner_longest_grace_ms(struct runner *r)
{
    int64_t longest_ns = 0;
    LIST_FOR_EACH(u, &r->units, struct unit, link)
        if (u->phase < UNIT_ENDED && u->record.spec != NULL && grace_ns(u) > longest_ns)
            longest_ns = grace_ns(u);
    return (uint64_t)longest_ns / 1000000;
}
