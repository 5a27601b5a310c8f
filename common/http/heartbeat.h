/* heartbeat.h - how a connection that has left HTTP (exec, attach, a terminal) is known to work.
 *
 * A server whose response has HEARTBEAT_HEADER sends some bytes every HEARTBEAT_PERIOD_MS, also
 * while the process is quiet. Each proxy on the way, and the client, gives up after
 * HEARTBEAT_SILENCE_MS without any. Unlike TCP keepalive, this also finds a daemon that hangs. */
#ifndef COMMON_HTTP_HEARTBEAT_H
#define COMMON_HTTP_HEARTBEAT_H

#define HEARTBEAT_PARAM      "heartbeat" /* in the query: the client understands them */
#define HEARTBEAT_HEADER     "swarm-heartbeat"
#define HEARTBEAT_PERIOD_MS  250
#define HEARTBEAT_SILENCE_MS 2500

#endif
