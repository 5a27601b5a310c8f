/* beside.h - a container in namespaces that exist already: those that swarmd has made for it,
 * another container's, or the host's. */
#ifndef AGENT_SHIM_BESIDE_H
#define AGENT_SHIM_BESIDE_H

#include "agent/swarm-shim/libc/sys.h"
#include "agent/swarm-shim/shim.h"

/* The namespaces that the plan joins, as CLONE_NEW*; 0: none. */
uint64_t beside_namespaces(const struct plan *p);

/* As clone3() with `args`, from within those namespaces: a helper enters them and makes the child,
 * which is ours all the same, and has its pidfd in s->pidfd. */
pid_t beside_clone(struct shim *s, struct clone_args args);

/* Among another container's processes the child can be stopped by them before it is the program.
 * Kills one that is overdue, so that its start fails. Returns the ms until it is; -1: no such. */
int beside_check_start(struct shim *s);

/* The kernel ends a container with its first process only if that is PID 1. Of one that has no pids
 * of its own this kills the rest, and waits for their end: 10 s at most. */
void beside_kill_rest(const struct shim *s);

#endif
