/* placement.h - makes Docker's tasks find their local data on the way back. Pure.
 *
 * Docker starts a task on any node, and gives it new anonymous volumes. So a service mounts those
 * by name, and is constrained to the nodes that have its data. No constraint can name a slot, so
 * that is not possible for every service.
 *
 * `move` is of hosts.h, and `service` is Docker's. */
#ifndef CLI_MIGRATE_PLACEMENT_H
#define CLI_MIGRATE_PLACEMENT_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

/* Sets "Source" and "Name" in the move's "Mounts". A volume can be renamed only on a host where
 * Docker has stopped: `stopped` has their ids as keys, or is NULL for all. */
void placement_name_volumes(json_t *move, const json_t *stopped);

/* False if it is left to chance whether the service's tasks start where their data is. */
bool placement_is_possible(const json_t *move, const json_t *service);

/* Changes the service's spec if Docker, which now has these tasks, needs that. While a host is
 * lost, Docker may place tasks much later. Returns whether the spec has changed. */
bool placement_adapt(const json_t *move, json_t *service, const json_t *tasks, const json_t *lost);

/* Fails if some data of the service has no task, unless it is on a lost host. */
int placement_check(const json_t *move, const json_t *service, const json_t *tasks,
                    const json_t *lost, struct err *e);

#endif
