/* offsite_plan.h - which volumes an off-site backup reads, and how. Pure. */
#ifndef CLI_BACKUP_ENGINE_SAVE_OFFSITE_PLAN_H
#define CLI_BACKUP_ENGINE_SAVE_OFFSITE_PLAN_H

#include <jansson.h>
#include <stdbool.h>

#define OFFSITE_MOUNTS "TaskTemplate.ContainerSpec.Mounts"

/* From offsite_mounts_rows(), and GET /services. The caller's:
 *
 *     {"Groups": [{"Node", "NodeID", "IsDown", "Volumes": [name], "Rows": {name: its row},
 *                  "Users": {user: service's spec}, "Owners": {service: spec}, if there is no
 * user}], "LeftOut": [{"Name", "Node", "Reason", and of its row "Service", "IsIncluded",
 * "Obstacle", "Storage"}]}
 *
 * Volumes that share a user or an owner on a node are one group, and are read at one instant. A
 * user that is no task has an empty spec. */
json_t *offsite_plan(const json_t *copies, const json_t *services);

/* What the swarm says now: GET /nodes, GET /services, and "Volumes" of GET /swarm.v1/volumes. */
struct offsite_listing {
    const json_t *nodes, *services, *copies;
};

/* The entry of the last index that stands in for a volume that cannot be read: that of its node,
 * else the only one of that name if the volume has moved from there. Borrowed; NULL: none. */
json_t *offsite_last_entry(const struct offsite_listing *now, const json_t *last_index,
                           const char *name, const char *node_id);

/* Why an entry of the last index is still needed although its volume is not listed. NULL: it is
 * listed, has moved, or is no longer wanted. */
const char *offsite_why_unlisted(const struct offsite_listing *now, const json_t *entry);

/* May this mount of the service's spec mean the volume? Its source can be a template. */
bool offsite_mount_names(const json_t *spec, const json_t *mount, const char *volume);

/* A label of a service's spec; "" if it has none. */
const char *offsite_label(const json_t *spec, const char *key);

bool offsite_has_hooks(const json_t *spec);

/* Do all users of a group, and at least one, have this value of the label swarm.backup? */
bool offsite_users_say(const json_t *users, const char *value);

#endif
