/* kept.h - removes the anonymous volumes that nodes have kept for services which no longer exist.
 */
#ifndef MANAGER_VOLUMES_KEPT_H
#define MANAGER_VOLUMES_KEPT_H

#include "manager/store/volumes/volume_reports.h"
#include "manager/volumes/volumes.h"

/* Asks the node to remove some of them. Call it again after the node's next report. */
void kept_remove_orphans(const struct store *s, const struct volume_reports *reports,
                         struct id node, const struct volumes_ops *ops, void *arg);

#endif
