/* pid1.h - the tiny init of a container that asked for one (docker run --init). */
#ifndef AGENT_SHIM_PID1_H
#define AGENT_SHIM_PID1_H

#include "agent/swarm-shim/protocol/plan.h"

/* Forks. The child returns and goes on to exec; the parent stays as PID 1: passes signals on to the
 * child, reaps whatever is orphaned, and ends with the child's exit code. `label_fd` is from
 * lsm_open_self(), or -1: the child returns only when PID 1 has the plan's label. */
void pid1_split(const struct plan *plan, int label_fd, int sync);

#endif
