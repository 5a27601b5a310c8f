/* returns.c - see returns.h. */
#include "manager/dispatcher/returns.h"

#include <assert.h>

#define MANY_MIN            16
#define PER_CENT            100
#define NODES_PER_SPREAD_MS 2
#define SPREAD_MS_MAX       3000

/* More than come and go in ordinary operation. */
static bool are_many(size_t n, size_t nodes)
{
    return n >= MANY_MIN && n * PER_CENT >= nodes;
}

void returns_note_away(struct returns *r, size_t nodes, uint64_t now_ms)
{
    r->away++;
    if (r->is_mass || !are_many(r->away, nodes))
        return;
    r->is_mass = true;
    r->first_until_ms = now_ms + RETURNS_FIRST_MS;
}

/* A few nodes that flap are no progress, or they would keep the dead from being found. */
void returns_note_back(struct returns *r, size_t nodes, uint64_t now_ms)
{
    if (now_ms - r->recent_since_ms > RETURNS_NEXT_MS) {
        r->recent = 0;
        r->recent_since_ms = now_ms;
    }
    r->recent++;
    if (are_many(r->recent, nodes) || (r->is_mass && r->recent * PER_CENT >= r->away)) {
        r->next_until_ms = now_ms + RETURNS_NEXT_MS;
        r->recent = 0;
        r->recent_since_ms = now_ms;
    }
    returns_note_gone(r, nodes);
}

void returns_note_gone(struct returns *r, size_t nodes)
{
    assert(r->away > 0);
    r->away--;
    r->is_mass = r->is_mass && are_many(r->away, nodes);
}

uint64_t returns_wait_until_ms(const struct returns *r, size_t nodes, bool is_away,
                               uint64_t down_at_ms)
{
    if (nodes <= RETURNS_SMALL_SWARM)
        return 0;
    uint64_t limit_ms = down_at_ms + (nodes - RETURNS_SMALL_SWARM) * RETURNS_NODE_MS;
    uint64_t until_ms = r->next_until_ms;
    if (is_away && until_ms < r->first_until_ms)
        until_ms = r->first_until_ms;
    return until_ms < limit_ms ? until_ms : limit_ms;
}

uint32_t returns_spread_ms(size_t nodes, uint64_t period_ms)
{
    uint64_t ms = nodes / NODES_PER_SPREAD_MS;
    uint64_t ms_max = period_ms < SPREAD_MS_MAX ? period_ms : SPREAD_MS_MAX;
    return (uint32_t)(ms < ms_max ? ms : ms_max);
}
