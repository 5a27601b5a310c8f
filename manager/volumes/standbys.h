/* standbys.h - gives each copy whose service asks for it a standby on another node
 * (manager/volumes/state/volume_standby.h), and ends promotions.
 *
 * The volumes of a task, and those of tasks that share one of them, have one standby. It is only
 * ever renewed from the data that it was made of. When its volumes or their data change, or its
 * node cannot keep it, a new one is made; the old one is deleted once that is complete. */
#ifndef MANAGER_VOLUMES_STANDBYS_H
#define MANAGER_VOLUMES_STANDBYS_H

#include "manager/volumes/review.h"
#include "manager/volumes/volumes.h"

/* Another node is chosen when the standby's has been down, or full, for so long. */
#define STANDBYS_DOWN_MS 300000u
#define STANDBYS_FULL_MS 60000u
/* A node that reports so many volumes in standbys gets no more. */
#define STANDBYS_PER_NODE_MAX 256u

void standbys_review(struct review *r, const struct resource *record, const struct volumes_ops *ops,
                     void *arg);

/* Must the first standby of `copy` wait, because the first task of a new volume in it is not
 * running and healthy yet? A copy of a half-initialized database may never start. */
bool standbys_await_first_start(const struct store *s, const struct volume_reports *reports,
                                const VolumeCopy *copy);

#endif
