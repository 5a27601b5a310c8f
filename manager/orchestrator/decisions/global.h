/* global.h - services with one task on every node that may run it.
 *
 * A cell is a node, and its task is made with the node preset; the scheduler only checks that it
 * fits. A paused or silent node keeps what it has and gets nothing new; where the node is down,
 * drained or no longer meets the constraints the task is stopped; a removed node's is forgotten.
 * Where only the constraints of an open update exclude the node, its task serves on if the update
 * starts first, or has no node at all.
 * A global job has the same cells, about which job.h decides. */
#ifndef MANAGER_ORCHESTRATOR_DECISIONS_GLOBAL_H
#define MANAGER_ORCHESTRATOR_DECISIONS_GLOBAL_H

#include "manager/orchestrator/decisions/cell.h"

struct update;

/* What an open update means for the nodes that the proven spec had, and the new one excludes. */
enum excluded {
    EXCLUDED_STOP,
    EXCLUDED_SERVE_ON, /* until the update has completed: it starts first */
    EXCLUDED_ARE_ALL,  /* they serve on, and the update waits for a node */
};
enum excluded global_excluded(const struct deciding *d, const struct service *svc);

/* Decides about one node, which may be gone. Counts it in `u` (may be NULL) if it takes new tasks,
 * or has fallen silent while its task is being replaced. */
void global_decide_node(struct deciding *d, const struct cell *cell, struct update *u);

#endif
