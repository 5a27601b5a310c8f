/* global.h - services with one task on every node that may run it.
 *
 * A cell is a node, and its task is made with the node preset; the scheduler only checks that it
 * fits. A paused or silent node keeps what it has and gets nothing new; where the node is down,
 * drained or no longer meets the constraints the task is stopped; a removed node's is forgotten.
 * Where only the constraints of an open update exclude the node, its task serves on if the update
 * starts first, or has no node at all.
 * A global job has the same cells, about which job.h decides. */
#ifndef MANAGER_ORCHESTRATOR_GLOBAL_H
#define MANAGER_ORCHESTRATOR_GLOBAL_H

#include "manager/orchestrator/cell.h"

/* The whole service: each node, the update. True: the change is full, once more. */
bool global_decide(struct deciding *d, const struct service *svc);
/* One node, which may be gone. */
void global_decide_node(struct deciding *d, const struct service *svc, struct id node_id);

#endif
