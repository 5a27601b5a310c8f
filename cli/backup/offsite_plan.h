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

/* A label of a service's spec; "" if it has none. */
const char *offsite_label(const json_t *spec, const char *key);

/* Do all users of a group, and at least one, have this value of the label swarm.backup? */
bool offsite_users_say(const json_t *users, const char *value);

#endif
