/* move.h - a task whose node is drained, or no longer meets its constraints, has to go; where the
 * service can have two in one slot it serves on until its successor runs.
 *
 * It goes in the end whatever becomes of the successor, for a node that is drained is about to be
 * switched off: after MOVE_PATIENCE_NS if that has no node or has failed, else at the deadline of
 * the service's updates. Time counts from the node's last change, or from the making of the
 * successor if that was earlier: a new leader goes on.
 *
 * A host that is shutting down waits for no successor that has no place, and for no other longer
 * than MOVE_PATIENCE_NS. Pure. */
#ifndef MANAGER_ORCHESTRATOR_DECISIONS_MOVE_H
#define MANAGER_ORCHESTRATOR_DECISIONS_MOVE_H

#include "manager/orchestrator/decisions/node_fit.h"

#define MOVE_PATIENCE_NS (INT64_C(30) * 1000000000)
/* In an automatic move the old task stays until its successor has run so long. */
#define MOVE_MONITOR_NS (INT64_C(5) * 1000000000)

/* May `t`, which has to leave its node for `fit`, wait for its successor? Yes if its service says
 * that updates start first; or if it writes to no mount, and has several replicas anyway or a host
 * that is shutting down. */
bool move_starts_first(const struct store *s, const struct service *svc, const struct task *t,
                       enum node_fit fit);

/* When a task on `from` waits no longer. `successor` is NULL if it is only being made. */
int64_t move_end_ns(const struct service *svc, const struct node *from,
                    const struct task *successor);

/* A task that may stay is moved too if somebody asks (manager/rules/relocation.h). Its successor is
 * waited for as long, but then it is the successor that goes; at once, if an update begins. */
bool move_is_asked_for(const struct service *svc, const struct task *old,
                       const struct task *successor);
int64_t move_given_up_ns(const struct service *svc, const struct task *successor);

#endif
