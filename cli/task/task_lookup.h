/* task_lookup.h - finds the task that a name means, after no container had that name. */
#ifndef CLI_TASK_TASK_LOOKUP_H
#define CLI_TASK_TASK_LOOKUP_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

struct app;

/* Whether `name` must not be tried as a container; `e` is then set as if that had failed. A service
 * "db" is meant rather than a container whose ID begins with db. And a scoped token reaches no
 * container, so its attempt would only put a refusal into the audit trail. */
bool task_lookup_comes_first(struct app *a, const char *name, struct err *e);

/* Whether a request for a container has failed because there is none, or because the caller may not
 * see this node's containers. */
bool task_lookup_may_help(const struct err *e);

/* The ID of the container that runs the service or task on this node, the lowest slot of several.
 * The caller frees it. NULL: there is none. Needs no manager. */
char *task_lookup_on_node(struct app *a, const char *name);

/* The response of GET /swarm.v1/tasks/{name}. `e` comes with the error about the container, and
 * keeps it if the swarm has nothing of that name either, or if this node is no manager. */
int task_lookup_in_swarm(struct app *a, const char *name, json_t **ret, struct err *e);

#endif
