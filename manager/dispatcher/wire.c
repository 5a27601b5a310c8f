/* wire.c - see wire.h. */
#include "manager/dispatcher/wire.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/ip.h"
#include "common/net/rpc.h"
#include "common/net/stream.h"
#include "manager/dispatcher/host_watch.h"

static int note(void *conn, uint16_t method, const void *p, size_t n)
{
    return rpc_note(conn, method, p, n);
}

static void reply(void *conn, uint64_t call_id, const void *p, size_t n)
{
    rpc_reply(conn, call_id, p, n);
}

static void fail(void *conn, uint64_t call_id, int code, const char *msg)
{
    rpc_fail(conn, call_id, code, msg);
}

static void close_wire(void *conn)
{
    rpc_close(conn, true);
}

static bool is_full(void *conn)
{
    return rpc_queued_bytes(conn) >= WIRE_QUEUE_BYTES;
}

static void address(void *conn, char *out, size_t size)
{
    char host[HOST_BYTES];
    uint16_t port;
    if (host_port_parse(stream_peer_address(rpc_stream(conn)), 1, host, &port, NULL) < 0)
        host[0] = '\0';
    snprintf(out, size, "%s", host);
}

static struct host_watch *watch_host(void *conn)
{
    int fd = rpc_stream(conn) != NULL ? stream_dup_fd(rpc_stream(conn)) : -1;
    rpc_close(conn, false); /* sends nothing: any further byte would be answered with a reset */
    return fd >= 0 ? host_watch_new(fd) : NULL;
}

static bool is_delivered(void *conn)
{
    return rpc_stream(conn) != NULL && stream_peer_has_all(rpc_stream(conn));
}

static uint64_t heard_ms(void *conn)
{
    int fd = rpc_stream(conn) != NULL ? stream_dup_fd(rpc_stream(conn)) : -1;
    int unread = 0;
    if (fd >= 0) {
        (void)ioctl(fd, FIONREAD, &unread);
        close(fd);
    }
    return unread > 0 ? UINT64_MAX : rpc_heard_ms(conn);
}

const struct wire_ops wire_rpc = {note,    reply,      fail,         close_wire, is_full,
                                  address, watch_host, is_delivered, heard_ms};
