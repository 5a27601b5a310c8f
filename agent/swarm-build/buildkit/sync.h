/* sync.h - BuildKit's file sync (the protocol of fsutil), as receiver and as sender.
 *
 *     sender                                 receiver
 *     STAT for each file, parents first  ->
 *     STAT without a file                ->
 *                                        <-  REQUEST, by the position of its STAT
 *     DATA ..., then DATA without bytes  ->  (the DATA of several files may be mixed)
 *                                        <-  FINISH
 *     FINISH                             ->
 *
 * These functions block: transfer.h runs them on a thread. `fd` is the far end of a tunnel.
 * ERR_EOF means that the tunnel has closed, and only the tunnel knows why. */
#ifndef AGENT_SWARM_BUILD_BUILDKIT_SYNC_H
#define AGENT_SWARM_BUILD_BUILDKIT_SYNC_H

#include "common/err.h"

/* Makes `dir` equal to the sender's tree, except for owners. A file with the same size, mode and
 * time is left untouched. Nothing outside `dir` is written, whatever the sender says. */
int sync_receive(int fd, const char *dir, struct err *e);

int sync_send(int fd, const char *dir, struct err *e);

/* Sends the bytes of one file, for TUNNEL_BYTES. */
int sync_send_file(int fd, const char *path, struct err *e);

#endif
