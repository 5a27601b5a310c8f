/* steps.h - the steps of a canary or a blue-green update, before any old task is stopped.
 *
 *     new tasks beside the old ──all run──► reached: they get the step's share of connections
 *         ──its pause is over, or somebody promotes──► the gate ──passed──► the next step
 *
 * Both strategies are lists of such steps (manager/api/spec/labels.c). As the old tasks are all
 * there, to give up in a step takes as long as to tell the balancers. */
#ifndef MANAGER_ORCHESTRATOR_DECISIONS_STEPS_H
#define MANAGER_ORCHESTRATOR_DECISIONS_STEPS_H

#include "manager/orchestrator/decisions/update.h"

/* For an update that is in a step: moves the status, and returns how many cells to replace. */
size_t steps_decide(struct deciding *d, const struct update *u);
/* When the step's pause ends by itself; 0 if it has not begun, or waits for nothing but people. */
int64_t steps_pause_end_ns(const struct service *svc);
/* A step stops no old task, so it frees no room. Returns a new task that has had none for some
 * seconds, in which nothing else was about to make any; otherwise NULL, and asks to be woken. */
const struct task *steps_task_without_room(struct deciding *d, const struct update *u);

#endif
