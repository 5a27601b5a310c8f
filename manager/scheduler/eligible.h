/* eligible.h - filter_first_refusal() of all nodes at once, at a few nanoseconds each.
 *
 * What depends on the Node alone comes from cached columns (views/columns.h). */
#ifndef MANAGER_SCHEDULER_ELIGIBLE_H
#define MANAGER_SCHEDULER_ELIGIBLE_H

#include "manager/scheduler/filter.h"

/* An enum filter_id for each node, by node_view.index. The caller's to free. */
uint8_t *eligible_nodes(struct nodeset *set, const struct wish *wish);

#endif
