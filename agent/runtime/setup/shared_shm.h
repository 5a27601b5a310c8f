/* shared_shm.h - another container's /dev/shm, for one that joins its IPC namespace. */
#ifndef AGENT_RUNTIME_SHARED_SHM_H
#define AGENT_RUNTIME_SHARED_SHM_H

#include "common/err.h"

/* A detached copy of the mount at /dev/shm of the process `pidfd`. Blocks. */
int shared_shm_clone(int pidfd, int *ret_fd, struct err *e);

#endif
