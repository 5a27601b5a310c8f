/* task_defaults.h - defaults that a service takes from the swarm: the log driver of TaskDefaults,
 * and Docker's defaults for containers (ContainerSpec.docker_defaults) once all managers know them.
 *
 * They go into what tasks are made from and not into the text that is echoed, when a service is
 * created and when an update replaces its tasks anyway. So neither a change of TaskDefaults nor an
 * upgrade restarts anything. */
#ifndef MANAGER_API_TASK_DEFAULTS_H
#define MANAGER_API_TASK_DEFAULTS_H

#include "proto/objects.pb-c.h"

struct store;

/* `old` is the service's spec so far; NULL: it is new. */
void task_defaults_apply(const struct store *s, const ServiceSpec *old, TaskSpec *task);

#endif
