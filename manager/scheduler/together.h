/* together.h - one node for the tasks of a project that share data, while no claim names one
 * (manager/volumes/state/sharers.h). The functions see the assignments of the present pass. */
#ifndef MANAGER_SCHEDULER_TOGETHER_H
#define MANAGER_SCHEDULER_TOGETHER_H

#include "manager/scheduler/filter.h"
#include "manager/volumes/state/sharers.h"

/* The node that a task must join, because others use its host directory there; else none. */
struct id together_node(struct nodeset *set, const struct sharers *g);

/* Are the CPUs and the memory free that all of their tasks reserve? */
bool together_has_room(const struct node_view *v, const struct sharers *g);

/* The best node for a task that is bound to none, so that the other sharers can follow it. None:
 * all nodes that take the task are equally good for them. */
struct id together_choose(struct nodeset *set, const struct wish *wish, const struct sharers *g);

#endif
