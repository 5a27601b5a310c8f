/* host_watch.h - tells whether a host is still alive after its swarmd has exited.
 *
 *     agent   GOODBYE, FIN, exit        its kernel keeps the connection in FIN-WAIT-2
 *     leader  never sends its own FIN   its kernel sends a keepalive probe each second
 *
 * A live host acknowledges the probes. They use the session's own connection, so they pass whatever
 * firewall or NAT the session passed. The host forgets the connection after tcp_fin_timeout (60 s
 * by default); from then on nothing is known. */
#ifndef MANAGER_DISPATCHER_HOST_WATCH_H
#define MANAGER_DISPATCHER_HOST_WATCH_H

#include <stdint.h>

#define HOST_WATCH_PROBE_MS 1000
#define HOST_WATCH_UNKNOWN  (-1)

/* Tests have their own. */
struct host_watch {
    /* Time since the host last answered, or HOST_WATCH_UNKNOWN if the connection is gone. */
    int64_t (*silent_ms)(struct host_watch *w);
    void (*free)(struct host_watch *w);
};

/* Takes `fd`, a TCP socket to which nothing is written any more. NULL if it cannot be watched. */
struct host_watch *host_watch_new(int fd);

#endif
