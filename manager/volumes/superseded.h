/* superseded.h - removes the copies that moves have left on a node whose disk is short. It keeps
 * what `volume prune --superseded` keeps, and every copy of a volume with an unsettled loss. */
#ifndef MANAGER_VOLUMES_SUPERSEDED_H
#define MANAGER_VOLUMES_SUPERSEDED_H

#include "manager/volumes/review.h"
#include "manager/volumes/volumes.h"

void superseded_review(const struct review *r, const struct resource *record,
                       const struct volumes_ops *ops, void *arg);

#endif
