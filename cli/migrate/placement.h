/* placement.h - makes Docker's tasks find their local data on the way back. Pure.
 *
 * Docker starts a task on any node, and gives it new anonymous volumes. So a service mounts those
 * by name, and is constrained to the nodes that have its data. No constraint can name a slot, so
 * replicas with volumes of their own on several nodes are started one by one, each time with one
 * more node allowed. That is not possible for every service.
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

/* False if some replica cannot be tied to its data, and so is not started; or some data has none.
 */
bool placement_is_possible(const json_t *move, const json_t *service);

/* These change the service's spec, in this order, and return whether they have. */
/* While Docker's nodes are paused. Also pins its image (import/image_pins.h), and makes an update
 * replace all waiting tasks at once. */
bool placement_tie(const json_t *move, json_t *service);
/* While Docker, which now has these tasks, places them. */
bool placement_advance(const json_t *move, json_t *service, const json_t *tasks,
                       const json_t *lost);
/* Restores the service's own update settings and, once its replicas run, its limit per node. */
bool placement_settle(const json_t *move, json_t *service, const json_t *tasks);

/* The id of the one node where the service finds all its data without placement_tie(), or NULL. */
const char *placement_home(const json_t *move, const json_t *service);

/* Whether a task from before placement_tie() still waits for a node. */
bool placement_has_untied_task(const json_t *move, const json_t *service, const json_t *tasks);

/* Fails if some data of the service has no task, unless it is on a lost host. */
int placement_check(const json_t *move, const json_t *service, const json_t *tasks,
                    const json_t *lost, struct err *e);

#endif
