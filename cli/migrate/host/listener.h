/* listener.h - the background process that carries out steps.h on a prepared host.
 *
 * It listens on CHANNEL_PORT, and ends when the journal is gone. Each connection gets a process of
 * its own, so a step runs to its end whatever happens to the command that asked for it. */
#ifndef CLI_MIGRATE_HOST_LISTENER_H
#define CLI_MIGRATE_HOST_LISTENER_H

#include "common/err.h"

/* Starts it unless it runs. It is a fork of the caller, which must hold no other secret. */
int listener_ensure(const char *token, struct err *e);

#endif
