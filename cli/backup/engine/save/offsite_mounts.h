/* offsite_mounts.h - data outside the plain named volumes: whether a service's label includes it,
 * and what users are told if it is left out. Pure. */
#ifndef CLI_BACKUP_ENGINE_SAVE_OFFSITE_MOUNTS_H
#define CLI_BACKUP_ENGINE_SAVE_OFFSITE_MOUNTS_H

#include <jansson.h>
#include <stdbool.h>

/* "Volumes" of GET /swarm.v1/volumes?details=1, and a row of the same form for each bind mount and
 * anonymous volume; the caller's. Their "Name" outlives a task: the host's path, or "db.1:/data".
 * A row that is no plain volume may have:
 *
 *     "Service", "Target"   who mounts it, and where
 *     "IsIncluded"          what OFFSITE_INCLUDE_LABEL says; absent: nobody has decided
 *     "Handle"              for reading it, in place of "Name"
 *     "Obstacle"            why it cannot be read although it is included
 *     "Storage"             the swarm's verdict; "none" only if that holds for all who mount it */
json_t *offsite_mounts_rows(const json_t *listed, const json_t *services);

/* Is an entry of the last index still included, while nothing can be read in its place? */
bool offsite_mounts_is_dormant(const json_t *rows, const json_t *services, const json_t *entry);

/* A sentence about an item of the plan's "LeftOut", with the cure; the caller's. */
char *offsite_mounts_explain(const json_t *item);

/* Has a label left it out? */
bool offsite_mounts_is_declined(const json_t *item);

#endif
