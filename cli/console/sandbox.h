/* sandbox.h - confines a `swarm` that swarmd has started for a remote caller. A compose file can
 * name any file and variable, and must find none of the manager's. */
#ifndef CLI_CONSOLE_SANDBOX_H
#define CLI_CONSOLE_SANDBOX_H

#include "common/err.h"

#define COMMAND_SANDBOX_SOCKET "/api.sock"

/* Needs root and a single thread. Afterwards the process has an empty root in memory, no network,
 * no environment and no privileges, and `socket_fd` listens on COMMAND_SANDBOX_SOCKET. */
int command_sandbox_enter(int socket_fd, struct err *e);

#endif
