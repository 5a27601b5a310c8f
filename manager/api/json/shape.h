/* shape.h - brings the JSON of a client into Docker's own spelling.
 *
 * Go reads keys whatever their case, and clients make use of that; what is stored and echoed has
 * the keys as Docker writes them. `null` means absent and goes. Keys that no shape knows are kept:
 * every update is a read-modify-write of the whole spec by the client, and what we drop it loses.
 */
#ifndef MANAGER_API_SHAPE_H
#define MANAGER_API_SHAPE_H

#include "common/api/json_shape.h"

extern const struct shape service_shape[];
extern const struct shape swarm_shape[];
extern const struct shape node_shape[];
extern const struct shape resource_shape[]; /* secrets and configs */
extern const struct shape network_shape[];  /* of POST /networks/create */
extern const struct shape subnet_shape[];   /* one of its IPAM.Config */
/* The bodies of the routes of stacks (stack.h). Not for shape_normalise(), which knows no maps. */
extern const struct shape stack_plan_shape[];
extern const struct shape stack_revision_shape[];
extern const struct shape stack_turn_shape[];
extern const struct shape stack_file_shape[];

/* A new object; of two keys that mean the same the later one counts. Anything but an object or
 * array of objects comes back as it is. */
json_t *shape_normalise(const json_t *j, const struct shape *shape);

#endif
