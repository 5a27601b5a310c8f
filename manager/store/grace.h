/* grace.h - the grace period after a restore.
 *
 * The restored state is older than what the workers run. Until they have reported that, or the time
 * is over, no module that works in passes (pass.h) decides anything: no task is created, replaced
 * or given an address. manager/recovery/returns.h ends the period. */
#ifndef MANAGER_STORE_GRACE_H
#define MANAGER_STORE_GRACE_H

#include "manager/store/store.h"

#define STORE_LEVEL_RECOVERY 9 /* Cluster.backup_schedule and Cluster.recovery */

static inline bool store_is_in_grace(const struct store *s)
{
    const Cluster *c = store_cluster(s);
    return c != NULL && c->recovery != NULL && c->recovery->grace_ns > 0;
}

/* Does the grace period wait for this node? */
static inline bool grace_waits_for(const struct node *n)
{
    return n->o->state == NODE__STATE__UNKNOWN &&
           n->o->spec->availability != NODE_SPEC__AVAILABILITY__DRAIN;
}

#endif
