/* host_data_text.h - says what a mount is, and why a task waits for a host directory. */
#ifndef MANAGER_VOLUMES_STATE_HOST_DATA_TEXT_H
#define MANAGER_VOLUMES_STATE_HOST_DATA_TEXT_H

#include <jansson.h>

#include "manager/rules/foreseen.h"
#include "manager/volumes/state/host_data.h"

/* Why `t` cannot run on the node that holds its slot, and how it can go on; the caller's to free.
 * NULL: its slot is free, or nothing is in the way. */
char *host_data_wait_text(const struct store *s, const struct task *t, unsigned *causes);

/* Why its bind mounts keep a rebalance from moving the service's tasks; the caller's to free. NULL:
 * no running task has data in one. */
char *host_data_move_blocker(const struct store *s, const struct service *svc);

/* As the API spells it. */
const char *host_data_storage_name(enum task_storage storage);

/* For the plan and `service explain`, an array with each writable mount of `spec` in `slot`:
 *
 *     {"Source", "Target", "Kind": "none" | "local" | "shared" | "unknown", "IsImmovable",
 * "StaysBehind", "Text"}
 *
 * `Text` includes what the loss of the host means. `slot` 0: the service's first. `changes` are
 * the `n` specs of the same deploy. */
json_t *host_data_describe(const struct store *s, const ServiceSpec *spec, uint64_t slot,
                           const struct foreseen *changes, size_t n);

#endif
