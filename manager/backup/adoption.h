/* adoption.h - reconciles a restored store with the tasks that a returning node has. Pure.
 *
 *     in the backup   on the node
 *     yes             yes           nothing to do: the agent reports its state
 *     yes             no            it ended after the backup: recorded as shut down
 *     no              yes           adopted, with its addresses, if it has the restored service's
 *                                   spec; it replaces the backup's task in its slot. Otherwise the
 *                                   agent removes it, as it does any task that is not assigned
 *
 * A task that the backup has as pending, or with other addresses, counts as not in it. One that has
 * ended is adopted too if its slot must not run again: a job's that has completed, and any with the
 * restart condition "none". If the node no longer has such a task of the backup, it is recorded as
 * failed.
 *
 * A node proves with a digest that it was given the spec. So it cannot obtain a service's
 * environment by claiming a task. For secrets and configs the backup must also allow the task on
 * that node: it is not drained, and its id, role and labels meet the constraints. */
#ifndef MANAGER_BACKUP_ADOPTION_H
#define MANAGER_BACKUP_ADOPTION_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"
#include "proto/change.pb-c.h"
#include "proto/recovery.pb-c.h"

struct store;

struct adoption {
    size_t adopted;
    size_t dropped;        /* running tasks that the agent will remove */
    int64_t stop_grace_ns; /* the longest among those that will be replaced; -1: none will */
};

/* Adds to `c` what is needed, up to CHANGE_BYTES_GOOD. Repeat until it adds nothing. `on_dropped`
 * is called for each dropped task. Only during the grace period (manager/backup/state/recovery.h).
 */
struct adoption
adoption_decide(const struct store *s, struct id node, const RunningTasks *report, Change *c,
                void (*on_dropped)(void *arg, const RunningTask *t, const char *why), void *arg);

#endif
