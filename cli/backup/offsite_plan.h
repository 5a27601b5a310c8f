/* offsite_plan.h - which volumes an off-site backup reads, and how. Pure. */
#ifndef CLI_BACKUP_OFFSITE_PLAN_H
#define CLI_BACKUP_OFFSITE_PLAN_H

#include <jansson.h>
#include <stdbool.h>

/* From "Volumes" of GET /swarm.v1/volumes, and GET /services. The caller's:
 *
 *     {"Groups": [{"Node", "NodeID", "IsDown", "Volumes": [name], "Users": {user: service's
 * spec}}], "LeftOut": [{"Name", "Node", "Reason"}]}
 *
 * Volumes that share a user on a node are one group, and are read at one instant. A user that is no
 * task has an empty spec. */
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

/* A label of a service's spec; "" if it has none. */
const char *offsite_label(const json_t *spec, const char *key);

/* Do all users of a group, and at least one, have this value of the label swarm.backup? */
bool offsite_users_say(const json_t *users, const char *value);

#endif
