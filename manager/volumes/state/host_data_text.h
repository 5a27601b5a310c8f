/* host_data_text.h - says what a mount is, and why a task waits for a host directory. */
#ifndef MANAGER_VOLUMES_STATE_HOST_DATA_TEXT_H
#define MANAGER_VOLUMES_STATE_HOST_DATA_TEXT_H

#include <jansson.h>

#include "manager/volumes/state/host_data.h"

/* Why `t` cannot run on the node that holds its slot, and how it can go on; the caller's to free.
 * NULL: its slot is free, or that node is up and accepts it. */
char *host_data_wait_text(const struct store *s, const struct task *t);

/* As the API spells it. */
const char *host_data_storage_name(enum task_storage storage);

/* For the plan and `service explain`, an array with each writable mount of `spec` in `slot`:
 *
 *     {"Source", "Target", "Kind": "none" | "local" | "shared" | "unknown", "IsImmovable", "Text"}
 *
 * `Text` includes what the loss of the host means. `slot` 0: the service's first. */
json_t *host_data_describe(const struct store *s, const ServiceSpec *spec, uint64_t slot);

#endif
