/* terminate.h - SIGTERM to the shim stops its container: with the container's own stop signal, and
 * with SIGKILL after its grace period. The shim then exits as soon as no swarmd is connected.
 *
 * It is the last resort at a shutdown, when init signals whatever is still running. */
#ifndef AGENT_SHIM_TERMINATE_H
#define AGENT_SHIM_TERMINATE_H

#include "agent/swarm-shim/shim.h"

/* Signals the container's first process, which must exist. Returns 0 or an errno. Since Linux 5.14
 * SIGKILL also ends a container whose AppArmor profile accepts no signals. */
int terminate_signal(const struct shim *s, int signo);

/* A second SIGTERM changes nothing. */
void terminate_begin(struct shim *s);

/* Kills the container if its grace period is over. Returns the ms until then, or -1. */
int terminate_check_grace(struct shim *s);

#endif
