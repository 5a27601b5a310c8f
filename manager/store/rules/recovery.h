/* recovery.h - Cluster.recovery, and the grace period after a restore.
 *
 * The restored state is older than what the workers run. Until they have reported that, or the time
 * is over, no module that works in passes (pass.h) decides anything: no task is created, replaced
 * or given an address. manager/recovery/returns.h ends the period. */
#ifndef MANAGER_STORE_RECOVERY_H
#define MANAGER_STORE_RECOVERY_H

#include "manager/store/store.h"

#define STORE_LEVEL_RECOVERY 9 /* Cluster.backup_schedule and Cluster.recovery */

bool store_is_in_grace(const struct store *s);
/* Does the grace period wait for this node? */
bool grace_waits_for(const struct node *n);
/* For `swarm info`, the caller's; NULL outside the grace period. */
char *grace_waiting_text(const struct store *s);

/* Appends to a record on the heap. */
void recovery_add_former(Recovery *r, struct id node, const char *addr);

#endif
