/* task_new.h - creates the orchestrator's tasks. proto/task_state.c lists who else creates any. */
#ifndef MANAGER_ORCHESTRATOR_TASK_NEW_H
#define MANAGER_ORCHESTRATOR_TASK_NEW_H

#include "manager/orchestrator/deciding.h"
#include "manager/orchestrator/marks.h"
#include "manager/orchestrator/restart.h"

/* A task of the spec that update_spec_for_others() names: nearly always the current one. `desired`:
 * RUNNING, READY to be held there, or a job's COMPLETE. */
void task_new(struct deciding *d, const struct service *svc, struct cell_key key, TaskState desired,
              const struct restart *r);
/* The same of a certain spec. */
void task_new_of(struct deciding *d, const struct spec_version *spec, struct cell_key key,
                 TaskState desired, const struct restart *r);

#endif
