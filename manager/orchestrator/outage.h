/* outage.h - the tasks of a node that is down, and may only be stalled or cut off.
 *
 *     no other node could run it    it stays, and no successor is made
 *     it runs, in a slot            it stays wanted until its successor runs; if the node returns
 *                                   first, the successor is given up
 *     global                        it stays, unless its service has changed since
 *     anything else                 it is stopped and replaced at once
 *
 * None of this holds for a node that has left, is drained or no longer meets the constraints. Pure.
 */
#ifndef MANAGER_ORCHESTRATOR_OUTAGE_H
#define MANAGER_ORCHESTRATOR_OUTAGE_H

#include "manager/orchestrator/cell.h"

/* Of one pass; begins as {0}. */
struct outage {
    const TaskSpec *spec; /* the last one for which a node was looked for ... */
    bool has_node;        /* ... and the result */
    bool awaits_node;     /* of the service in hand: decide again when a node changes */
};

/* Does `t`, whose node is down, stay without a successor because no other node could run it? */
bool outage_has_no_alternative(const struct deciding *d, const struct task *t);

/* Does `t`, whose node is down, stay wanted until its successor runs? */
bool outage_awaits_successor(const struct deciding *d, const struct task *t);

/* Do the tasks of a global service's cell stay as they are while its node is down? */
bool outage_keeps_global(const struct deciding *d, const struct cell *cell);

#endif
