/* sync_packet.h - the packets of a file sync on a blocking socket, framed as TUNNEL_MESSAGES. */
#ifndef AGENT_SWARM_BUILD_BUILDKIT_SYNC_PACKET_H
#define AGENT_SWARM_BUILD_BUILDKIT_SYNC_PACKET_H

#include <sys/types.h>

#include "common/buf.h"
#include "common/err.h"
#include "proto/buildkit_session.pb-c.h"

/* Set `fd`, and zero the rest. */
struct sync_socket {
    int fd;
    struct buf in, out;
    size_t in_at;
    Bk__Packet *packet; /* the last one read; valid until the next */
    size_t packet_bytes;
};

void sync_socket_done(struct sync_socket *s); /* does not close `fd` */

/* Reads into s->packet, and sends what is queued before it waits. The peer's ERROR is an error. */
int sync_socket_read(struct sync_socket *s, struct err *e);
/* Queues a packet. `stat` and `data` may be NULL. */
int sync_socket_write(struct sync_socket *s, Bk__Packet__Type type, uint32_t id, Bk__FileStat *stat,
                      const ProtobufCBinaryData *data, struct err *e);
int sync_socket_flush(struct sync_socket *s, struct err *e);

/* Between Go's fs.FileMode and st_mode. The file type is 0 where the other side has none. */
mode_t sync_mode_from_go(uint32_t go);
uint32_t sync_mode_to_go(mode_t mode);

#endif
