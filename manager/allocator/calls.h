/* calls.h - ATTACH and DETACH calls, from their arrival to their answer.
 *
 *     calls_add() ─► waiting ─ calls_decide() ─► in the change ─ calls_on_verdict() ─► answered
 *                       ▲            └─► refused, or nothing to do: answered     │
 *                       └──── a network or node of the change went meanwhile ────┘
 *
 * A change has at most one call of each node, and a node's calls are decided in the order in which
 * they came: so each sees what the one before it did, and a node that calls much holds up no other.
 * How many wait is bounded by the calls in flight that the gate allows a connection. */
#ifndef MANAGER_ALLOCATOR_CALLS_H
#define MANAGER_ALLOCATOR_CALLS_H

#include "common/err.h"
#include "common/list.h"
#include "manager/allocator/allocator.h"
#include "proto/change.pb-c.h"

struct networks;

struct calls {
    struct list waiting, in_change;
};

void calls_init(struct calls *cs);
void calls_done(struct calls *cs); /* answers nobody */

/* What makes no sense is answered at once. */
void calls_add(struct calls *cs, const struct allocator_call *call, const uint8_t *p, size_t n);
void calls_on_closed(struct calls *cs, const void *conn);

static inline bool calls_wait(const struct calls *cs)
{
    return !list_empty(&cs->waiting);
}

/* `c` is empty, and gets nothing else. */
void calls_decide(struct calls *cs, struct networks *networks, struct loop *loop, Change *c);
/* Of any change of the allocator. */
void calls_on_verdict(struct calls *cs, int rv, const struct err *e);

#endif
