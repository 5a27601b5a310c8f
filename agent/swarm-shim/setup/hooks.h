/* hooks.h - runs the plan's hooks, one after the other, as the OCI runtime specification has it for
 * createContainer: in the container's namespaces and cgroups, with the host's files, and with the
 * container's state on standard input. They are the administrator's programs, and not confined. */
#ifndef AGENT_SHIM_HOOKS_H
#define AGENT_SHIM_HOOKS_H

#include "agent/swarm-shim/protocol/plan.h"

/* Ends the process if one fails or times out (report_fail), with the end of its output. */
void hooks_run(const struct plan *plan, int sync);

#endif
