/* replicated.h - services with a number of replicas.
 *
 * A replica has a slot, 1.., and keeps it: a slot is in use while it has a record that is not to be
 * removed. More replicas take the lowest slots that are free. Fewer give up slots in the order of
 * ranking.h. A service with local volumes gives up the highest.
 *
 *     COUNTING ──too few───► GROWING ─────────────────► COUNTING
 *         │    └─too many──► RANKING ──► SHRINKING ───► COUNTING
 *         └──► SETTLED
 *
 * Each phase resumes where the last pass ended. Only the orchestrator changes which slots are in
 * use, so a count stays true between passes. A move on request that crosses a scale down may keep
 * a slot in use, and a creation may be skipped; the second count finds both. */
#ifndef MANAGER_ORCHESTRATOR_WORK_REPLICATED_H
#define MANAGER_ORCHESTRATOR_WORK_REPLICATED_H

#include "manager/orchestrator/decisions/cell.h"
#include "manager/orchestrator/work/ranking.h"

struct update;

enum scale_phase { SCALE_COUNTING, SCALE_GROWING, SCALE_RANKING, SCALE_SHRINKING, SCALE_SETTLED };

/* Begins as {0}. */
struct scale {
    enum scale_phase phase;
    uint64_t next;     /* the slot at which the phase resumes */
    uint64_t counted;  /* slots in use below it, while counting */
    uint64_t unbroken; /* all slots up to this one are in use */
    uint64_t highest;  /* that has a record */
    uint64_t used;     /* by the last count, and what was decided since; 0 if unknown */
    uint64_t made;     /* of those, by the last change, which may be in flight */
    struct id last_made;
    struct ranking ranking;
};

/* Forgets everything: `s` is as it began. */
void scale_reset(struct scale *s);
/* The service has changed. */
void scale_recheck(struct scale *s);

/* Brings the number of slots closer to the replicas; of a replicated job it only finds the highest
 * slot. True: it is settled, and nothing was put into the change. */
bool scale_decide(struct deciding *d, struct scale *s, const struct service *svc);

/* Is it known that no slot has a second record? O(1). */
bool scale_has_single_records(const struct scale *s, const struct store *store,
                              const struct service *svc);

/* Decides about one slot. Counts it in `u` (may be NULL) if it is in use. */
void replicated_decide_slot(struct deciding *d, const struct cell *cell, struct update *u);

#endif
