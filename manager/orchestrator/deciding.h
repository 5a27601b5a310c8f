/* deciding.h - what a decision is given beside its subject, and where its answer goes. */
#ifndef MANAGER_ORCHESTRATOR_DECIDING_H
#define MANAGER_ORCHESTRATOR_DECIDING_H

#include <stdbool.h>
#include <stdint.h>

#include "manager/store/change/change.h"
#include "manager/store/store.h"

/* "Keep all" means so many: who fails every few seconds shall fill no manager. */
#define DECIDING_HISTORY_MAX 100u

struct outage;

struct deciding {
    const struct store *store;
    struct loop *loop; /* random ids for new tasks */
    Change *change;
    int64_t now_ns;
    uint64_t history_limit; /* ended tasks kept per cell */
    struct outage *outage;  /* outage.h */
    int64_t wake_ns;        /* look at this service again then; 0: no need */
};

static inline bool deciding_is_full(const struct deciding *d)
{
    return change_bytes(d->change) >= CHANGE_BYTES_GOOD;
}

static inline void deciding_wake_at(struct deciding *d, int64_t at_ns)
{
    if (d->wake_ns == 0 || at_ns < d->wake_ns)
        d->wake_ns = at_ns;
}

#endif
