/* launch.h - the container's first process as its parent sees it: clone3, go, end. */
#ifndef AGENT_SHIM_LAUNCH_H
#define AGENT_SHIM_LAUNCH_H

#include "agent/swarm-shim/shim.h"

/* Starts the child of a plan that has arrived in s->plan and s->fds. The answer to the request goes
 * out when the child has reported (s->waiting_conn). False, with errno and `*ret_what`, if there is
 * no child. */
bool launch_create(struct shim *s, const char **ret_what);

/* Gives a process of the container the plan's resource limits and OOM score. False, with errno and
 * `*ret_what`. */
bool launch_limit(const struct shim *s, pid_t pid, const char **ret_what);

/* Lets the created child exec. */
void launch_start(struct shim *s);

/* Takes in what the child reports. */
void launch_on_report(struct shim *s);

/* The child has ended with this wait status: s->ending. */
void launch_on_exit(struct shim *s, int wait_status);

/* While s->ending: hands on what the container has said last, as far as it goes. Once all is, which
 * is nearly always at once, writes the exit record and tells everyone. */
void launch_finish(struct shim *s);

#endif
