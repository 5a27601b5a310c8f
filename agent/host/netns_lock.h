/* netns_lock.h - one swarmd in a network namespace.
 *
 * Interfaces, nftables tables and routes belong to the namespace, and swarmd removes those of its
 * kind that it has no record of. Two daemons would remove each other's, whatever their roots. */
#ifndef AGENT_HOST_NETNS_LOCK_H
#define AGENT_HOST_NETNS_LOCK_H

#include "common/err.h"

/* Locks the network namespace until *ret_fd is closed or the process ends. ERR_EXISTS if another
 * swarmd has it. *ret_fd is -1 if a process that is no swarmd has taken the lock's name. May sleep
 * for a moment: call it before the loop runs. */
int netns_lock_take(int *ret_fd, struct err *e);

#endif
