/* volume_wait.h - why a task waits for a volume, for `service ps`. The caller frees the texts. */
#ifndef MANAGER_VOLUMES_STATE_VOLUME_WAIT_H
#define MANAGER_VOLUMES_STATE_VOLUME_WAIT_H

#include "manager/volumes/state/volume_record.h"
#include "manager/volumes/state/volume_reports.h"
#include "manager/volumes/state/volume_start.h"

/* Begins the scheduler's reason if a node would take the task, but its volumes cannot go there. */
#define VOLUME_WAIT_CANNOT_MOVE "no suitable node (cannot move volume"

/* Why the slot cannot start on its own copy, and how it can go on. NULL: it can, or that will be
 * known in a moment. */
char *volume_wait_for_copy(const struct volume_start *st);

/* "moving volume db from a to b", or "cannot move ..." if it is stuck; common/wordings.def looks
 * for these words. With `reports` (may be NULL) the progress or the error follows. */
char *volume_wait_for_move(const struct store *s, const struct volume_reports *reports,
                           const VolumeRecord *r, const char *name, struct id source);
/* That progress or error alone. */
char *volume_move_progress(const struct store *s, const struct volume_reports *reports,
                           const char *name, struct id source, const VolumeMove *move);

/* What only the leader's present knowledge tells about a wanted task: that its copy is
 * lost, or how far the move is that it waits for. NULL: neither. */
char *volume_wait_of_task(const struct store *s, const struct volume_reports *reports,
                          const struct task *t);

#endif
