/* tunnel.h - joins a gRPC call to a local socket, in both directions and with backpressure.
 *
 * The end of the socket's input ends our side of the call, and the reverse. */
#ifndef AGENT_SWARM_BUILD_BUILDKIT_TUNNEL_H
#define AGENT_SWARM_BUILD_BUILDKIT_TUNNEL_H

#include "agent/swarm-build/grpc/grpc.h"

struct loop;
struct tunnel;

enum tunnel_mode {
    TUNNEL_BYTES,    /* the socket carries the bytes of the call's Chunk messages */
    TUNNEL_MESSAGES, /* it carries each packed message after its length, a native uint32_t */
};

/* Once, when both the call and the socket are gone. `failure` is NULL if the call ended well. */
typedef void (*tunnel_done_cb)(void *arg, const char *failure);

/* Both take `fd`. The first starts a call; the second takes one that a server has received. */
struct tunnel *tunnel_start(struct loop *loop, struct grpc_conn *conn, const char *method,
                            const struct http_fields *metadata, int fd, enum tunnel_mode mode,
                            tunnel_done_cb done, void *arg);
void tunnel_accept(struct loop *loop, struct grpc_call *call, int fd);

uint64_t tunnel_bytes(const struct tunnel *t); /* so far, in both directions */
void tunnel_close(struct tunnel *t);           /* `done` follows */

#endif
