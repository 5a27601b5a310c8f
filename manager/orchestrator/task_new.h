/* task_new.h - the one place where tasks are made. */
#ifndef MANAGER_ORCHESTRATOR_TASK_NEW_H
#define MANAGER_ORCHESTRATOR_TASK_NEW_H

#include "manager/orchestrator/deciding.h"
#include "manager/orchestrator/marks.h"
#include "manager/orchestrator/restart.h"

/* A task of the service's current spec. `desired`: RUNNING, READY to be held there, or a job's
 * COMPLETE. */
void task_new(struct deciding *d, const struct service *svc, struct cell_key key, TaskState desired,
              const struct restart *r);

#endif
