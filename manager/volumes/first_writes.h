/* first_writes.h - records whether the copies of implicit volumes hold data (state/dispensable.h).
 *
 * At the first data, the slots that use the volume are bound to its node. If one has gone on
 * elsewhere meanwhile, the copy is abandoned instead, and the loss is recorded. */
#ifndef MANAGER_VOLUMES_FIRST_WRITES_H
#define MANAGER_VOLUMES_FIRST_WRITES_H

#include "manager/volumes/state/volume_edit.h"
#include "manager/volumes/state/volume_reports.h"

/* For each volume in the node's report. False: `edits` are full, so call it again. */
bool first_writes_observe(struct volume_edits *edits, const struct volume_reports *reports,
                          struct id node);
/* For each copy of one record, which may be newer than its node's report. */
void first_writes_review(struct volume_edits *edits, const struct volume_reports *reports,
                         const Resource *record);

#endif
