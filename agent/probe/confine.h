/* confine.h - what swarm-probe gives up, in two steps. Neither can be undone. */
#ifndef AGENT_PROBE_CONFINE_H
#define AGENT_PROBE_CONFINE_H

#include "common/err.h"

/* Enters the network namespace, closes every descriptor but stdio, and becomes nobody, who ends
 * with its parent. Needs root. */
int confine_to_network(int netns_fd, struct err *e);

/* From now on any system call kills the process but reading `fd`, writing stdout, brk and exit. */
int confine_to_connection(int fd, struct err *e);

#endif
