/* task_defaults.h - the swarm's TaskDefaults: the log driver of services that name none.
 *
 * It goes into what tasks are made from and not into the text that is echoed, when a service is
 * created and when an update replaces its tasks anyway. So changing it restarts nothing. */
#ifndef MANAGER_API_TASK_DEFAULTS_H
#define MANAGER_API_TASK_DEFAULTS_H

#include "proto/objects.pb-c.h"

/* `old` is what the service's tasks were made from so far; NULL: it is new. */
void task_defaults_apply(const Cluster *c, const TaskSpec *old, TaskSpec *task);

#endif
