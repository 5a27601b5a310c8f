/* restores.h - ends restores (store/volumes/volume_restore.h), and has the standbys of the replaced
 * data kept as ordinary volumes, so that no failover uses them and new standbys can be made. */
#ifndef MANAGER_VOLUMES_RESTORES_H
#define MANAGER_VOLUMES_RESTORES_H

#include "manager/volumes/review.h"
#include "manager/volumes/volumes.h"

void restores_review(struct review *r, const struct resource *record, const struct volumes_ops *ops,
                     void *arg);

#endif
