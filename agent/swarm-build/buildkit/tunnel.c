/* tunnel.c - see tunnel.h. */
#include "agent/swarm-build/buildkit/tunnel.h"

#include "common/buf.h"
#include "common/mem.h"
#include "common/net/stream.h"
#include "proto/buildkit.pb-c.h"
#include "proto/message.h"

struct tunnel {
    struct grpc_call *call; /* NULL once it has ended */
    struct stream *stream;  /* its closing ends the tunnel */
    enum tunnel_mode mode;
    bool is_server;
    struct buf partial; /* of a message from the socket */
    uint64_t bytes;
    char *failure;
    tunnel_done_cb done;
    void *arg;
};

static void note_failure(struct tunnel *t, const char *why)
{
    if (t->failure == NULL)
        t->failure = xstrdup(why);
}

/* ---------------------------------------------------------------- from the call to the socket */

static void on_message(void *arg, const uint8_t *p, size_t n)
{
    struct tunnel *t = arg;
    t->bytes += n;
    if (t->mode == TUNNEL_MESSAGES) {
        uint32_t length = (uint32_t)n;
        uint8_t *framed = xmalloc(sizeof(length) + n);
        memcpy(framed, &length, sizeof(length));
        memcpy(framed + sizeof(length), p, n);
        if (!stream_write_take(t->stream, framed, sizeof(length) + n))
            grpc_pause(t->call);
        return;
    }
    Bk__Chunk *chunk = message_unpack_within(&bk__chunk__descriptor, 1, n, p, NULL);
    if (chunk == NULL) {
        note_failure(t, "a message cannot be read");
        tunnel_close(t);
    } else if (chunk->data.len > 0 && !stream_write(t->stream, chunk->data.data, chunk->data.len)) {
        grpc_pause(t->call);
    }
    bk__chunk__free_unpacked(chunk, NULL);
}

static void on_call_eof(void *arg)
{
    struct tunnel *t = arg;
    stream_shutdown_write(t->stream);
}

static void on_call_drain(void *arg)
{
    struct tunnel *t = arg;
    stream_resume_read(t->stream);
}

static void on_call_end(void *arg, enum grpc_code code, const char *message)
{
    struct tunnel *t = arg;
    t->call = NULL;
    if (code != GRPC_OK) {
        note_failure(t, message);
        stream_close(t->stream);
    } else {
        stream_shutdown_write(t->stream);
        stream_resume_read(t->stream);
    }
}

/* ---------------------------------------------------------------- from the socket to the call */

static bool send_whole_messages(struct tunnel *t)
{
    bool has_room = true;
    size_t at = 0;
    uint32_t length;
    while (t->partial.len - at >= sizeof(length)) {
        memcpy(&length, t->partial.data + at, sizeof(length));
        if (t->partial.len - at - sizeof(length) < length)
            break;
        has_room = grpc_send_packed(t->call, t->partial.data + at + sizeof(length), length);
        at += sizeof(length) + length;
    }
    buf_consume(&t->partial, at);
    return has_room;
}

static void on_data(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    struct tunnel *t = arg;
    if (t->call == NULL)
        return;
    t->bytes += n;
    bool has_room;
    if (t->mode == TUNNEL_MESSAGES) {
        buf_add(&t->partial, p, n);
        has_room = send_whole_messages(t);
    } else {
        Bk__Chunk chunk = BK__CHUNK__INIT;
        chunk.data = (ProtobufCBinaryData){n, (uint8_t *)p};
        has_room = grpc_send(t->call, &chunk.base);
    }
    if (!has_room)
        stream_pause_read(s);
}

static void on_eof(struct stream *s, void *arg)
{
    struct tunnel *t = arg;
    if (t->call == NULL)
        return;
    if (t->is_server) {
        grpc_finish(STEAL(t->call), GRPC_OK, NULL, NULL);
        stream_close(s);
    } else {
        grpc_send_eof(t->call);
    }
}

static void on_drain(struct stream *s, void *arg)
{
    (void)s;
    struct tunnel *t = arg;
    if (t->call != NULL)
        grpc_resume(t->call);
}

static void on_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    (void)s, (void)rv;
    struct tunnel *t = arg;
    if (t->call != NULL) {
        note_failure(t, e->msg);
        grpc_cancel(STEAL(t->call));
    }
    if (t->done != NULL)
        t->done(t->arg, t->failure);
    buf_done(&t->partial);
    free(t->failure);
    free(t);
}

/* ---------------------------------------------------------------- life */

static const struct grpc_call_ops call_ops = {on_message, on_call_eof, on_call_drain, on_call_end};

static struct tunnel *tunnel_new(struct loop *loop, int fd, enum tunnel_mode mode)
{
    static const struct stream_ops ops = {
        .on_data = on_data, .on_eof = on_eof, .on_drain = on_drain, .on_closed = on_closed};
    struct tunnel *t = xcalloc(1, sizeof(*t));
    t->mode = mode;
    t->stream = stream_from_fd(loop, fd, NULL, &ops, t);
    return t;
}

struct tunnel *tunnel_start(struct loop *loop, struct grpc_conn *conn, const char *method,
                            const struct http_fields *metadata, int fd, enum tunnel_mode mode,
                            tunnel_done_cb done, void *arg)
{
    struct tunnel *t = tunnel_new(loop, fd, mode);
    t->call = grpc_start(conn, method, metadata, &call_ops, t);
    t->done = done;
    t->arg = arg;
    return t;
}

void tunnel_accept(struct loop *loop, struct grpc_call *call, int fd)
{
    struct tunnel *t = tunnel_new(loop, fd, TUNNEL_BYTES);
    t->is_server = true;
    t->call = call;
    grpc_watch(call, &call_ops, t);
}

uint64_t tunnel_bytes(const struct tunnel *t)
{
    return t->bytes;
}

void tunnel_close(struct tunnel *t)
{
    if (t->call != NULL) {
        note_failure(t, "cancelled");
        grpc_cancel(STEAL(t->call));
    }
    stream_close(t->stream);
}
