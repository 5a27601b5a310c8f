/* ranking.h - the order in which a service gives up its slots: first those that do not run, then
 * those on the node with most of the service, then the highest.
 *
 * A slot's rank is the number of lower slots that run on its node, so the highest rank is on the
 * fullest node. Slots are kept in one stack per rank: nothing is sorted, and each call is O(1)
 * amortized. Pure. */
#ifndef MANAGER_ORCHESTRATOR_WORK_RANKING_H
#define MANAGER_ORCHESTRATOR_WORK_RANKING_H

#include "common/buf.h"
#include "common/id.h"
#include "common/map.h"

struct slot_use {
    uint64_t slot;
    bool runs;
    struct id node_id;
};

/* Begins as {0}. */
struct ranking {
    uint64_t left;      /* slots added and not taken */
    struct buf entries; /* one per slot */
    struct buf tops[2]; /* by slot_use.runs: the top of each rank's stack */
    struct map running; /* node id -> the number of its slots that run */
};

void ranking_done(struct ranking *r);

/* Slots are added in ascending order, and all before the first is taken. */
void ranking_add(struct ranking *r, struct slot_use use);
/* The next slot to give up. One must be left. */
uint64_t ranking_take(struct ranking *r);

#endif
