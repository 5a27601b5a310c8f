/* volume_wait.h - why a task waits for a volume, for `service ps`. The caller frees the texts. */
#ifndef MANAGER_STORE_VOLUME_WAIT_H
#define MANAGER_STORE_VOLUME_WAIT_H

#include "manager/store/volumes/volume_record.h"
#include "manager/store/volumes/volume_reports.h"

/* Begins the scheduler's reason if a node would take the task, but its volumes cannot go there. */
#define VOLUME_WAIT_CANNOT_MOVE "no suitable node (cannot move volume"

/* The node that holds the task's volume `name`, whose record is `r`, is not ready, or is removed.
 */
char *volume_wait_for_node(const struct store *s, const struct volume_reports *reports,
                           const struct task *t, const VolumeRecord *r, const char *name,
                           struct id node);
/* That node is ready, and volume_may_be_elsewhere() (volume_recovery.h). */
char *volume_wait_for_missing(const struct store *s, const struct volume_reports *reports,
                              const struct task *t, const VolumeRecord *r, const char *name,
                              struct id node);

/* "moving volume db from a to b", or "cannot move ..." if it is stuck; cli/node/node_drain.c looks
 * for these words. With `reports` (may be NULL) the progress or the error follows. */
char *volume_wait_for_move(const struct store *s, const struct volume_reports *reports,
                           const VolumeRecord *r, const char *name, struct id source);
/* That progress or error alone. */
char *volume_move_progress(const struct store *s, const struct volume_reports *reports,
                           const char *name, struct id source, const VolumeMove *move);

/* What only the leader's present knowledge tells about a wanted task: that it is on a node that is
 * down, or how far the move is that it waits for. NULL: neither. */
char *volume_wait_of_task(const struct store *s, const struct volume_reports *reports,
                          const struct task *t);

#endif
