/* deciding.h - what a decision is given beside its subject, and where its answer goes. */
#ifndef MANAGER_ORCHESTRATOR_DECISIONS_DECIDING_H
#define MANAGER_ORCHESTRATOR_DECISIONS_DECIDING_H

#include <stdbool.h>
#include <stdint.h>

#include "manager/orchestrator/decisions/node_fit.h"
#include "manager/rules/pass.h"
#include "manager/store/change/change.h"
#include "manager/store/store.h"

/* "Keep all" means so many: who fails every few seconds shall fill no manager. */
#define DECIDING_HISTORY_MAX 100u

struct decision_log;
struct global_index;
struct node_changes;
struct outage;
struct zones;

/* Where one task of a service belongs: a slot of a replicated service, a node of a global one. */
struct cell_key {
    uint64_t slot;
    struct id node_id;
};

struct deciding {
    const struct store *store;
    struct loop *loop; /* random ids for new tasks */
    Change *change;
    int64_t now_ns;
    uint64_t history_limit; /* ended tasks kept per cell */
    struct outage *outage;  /* outage.h */
    int64_t wake_ns;        /* decide this again then; 0: no need */
    const JobRun *run;      /* the scheduled run whose cells are decided; else NULL */
    bool holds_run;         /* its tasks may not start yet */
    struct zones *zones;    /* may be NULL */
    int64_t look_ns;        /* how often a schedule reads the clock */

    const struct pass *pass;
    uint64_t visits_end; /* store_visits() at which the pass ends at the latest */
    uint32_t range_cells;
    const struct node_changes *nodes;
    struct global_index *globals;
    struct fit_cache *fits;
    struct decision_log *log;
    struct id spare_ids[64]; /* random bytes cost a system call, however few */
    size_t n_spare_ids;
};

/* Loops ask after their step, not before it, so that every turn makes progress. */
static inline bool deciding_is_full(const struct deciding *d)
{
    return pass_is_full(d->pass, d->change) || store_visits(d->store) >= d->visits_end;
}

static inline void deciding_wake_at(struct deciding *d, int64_t at_ns)
{
    if (d->wake_ns == 0 || at_ns < d->wake_ns)
        d->wake_ns = at_ns;
}

#endif
