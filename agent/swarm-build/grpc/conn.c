/* conn.c - a gRPC connection: moves bytes between the stream and nghttp2. See grpc.h. */
#include <assert.h>

#include "agent/swarm-build/grpc/grpc_internal.h"
#include "common/log.h"
#include "common/net/stream.h"

#define CONNECTION_WINDOW_BYTES (16 << 20)
#define FRAME_BYTES_MAX         (256u << 10)
#define SENT_HEADER_BYTES_MAX   (1u << 20) /* a .dockerignore, or a Dockerfile in an error */
#define FIELD_OVERHEAD_BYTES    32         /* RFC 9113 6.5.2 */

static void fail(struct grpc_conn *c, const char *why)
{
    log_debug("gRPC connection: %s -> closed", why);
    grpc_close(c);
}

/* ---------------------------------------------------------------- what nghttp2 has read */

static struct grpc_call *call_of(nghttp2_session *h2, int32_t id)
{
    return nghttp2_session_get_stream_user_data(h2, id);
}

static int on_begin_headers(nghttp2_session *h2, const nghttp2_frame *frame, void *arg)
{
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    struct grpc_call *call = grpc_call_new(arg, frame->hd.stream_id);
    return nghttp2_session_set_stream_user_data(h2, call->id, call);
}

static int on_header(nghttp2_session *h2, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
                     void *arg)
{
    (void)flags, (void)arg;
    struct grpc_call *call = call_of(h2, frame->hd.stream_id);
    if (call == NULL)
        return 0;
    call->received_bytes += name_len + value_len + FIELD_OVERHEAD_BYTES;
    if (call->received_bytes > GRPC_METADATA_BYTES_MAX)
        grpc_call_fail(call, GRPC_RESOURCE_EXHAUSTED, "the call's metadata is larger than 64 KiB");
    else
        http_fields_add(&call->received, (const char *)name, (const char *)value);
    return 0;
}

static int on_chunk(nghttp2_session *h2, uint8_t flags, int32_t id, const uint8_t *p, size_t n,
                    void *arg)
{
    (void)flags;
    struct grpc_conn *c = arg;
    struct grpc_call *call = call_of(h2, id);
    /* Only a call's own window holds its sender back, so that a paused call stalls no other. */
    if (nghttp2_session_consume_connection(h2, n) != 0 ||
        c->unread_bytes + n > GRPC_UNREAD_BYTES_MAX)
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    if (call == NULL || call->is_released)
        return 0;
    buf_add(&call->in, p, n);
    call->window_owed += n;
    c->unread_bytes += n;
    return 0;
}

static bool ends_stream(const nghttp2_frame *frame)
{
    return (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
           (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

static int on_frame(nghttp2_session *h2, const nghttp2_frame *frame, void *arg)
{
    (void)arg;
    struct grpc_call *call = call_of(h2, frame->hd.stream_id);
    if (call == NULL)
        return 0;
    call->has_head |= frame->hd.type == NGHTTP2_HEADERS;
    call->has_eof |= ends_stream(frame);
    return 0;
}

/* A server that has sent its status wants no more of the request (RFC 9113 8.1). */
static int on_frame_sent(nghttp2_session *h2, const nghttp2_frame *frame, void *arg)
{
    const struct grpc_conn *c = arg;
    int32_t id = frame->hd.stream_id;
    if (c->methods == NULL || !ends_stream(frame) ||
        nghttp2_session_get_stream_remote_close(h2, id) != 0)
        return 0;
    return nghttp2_submit_rst_stream(h2, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
}

static void close_call(struct grpc_call *call, enum grpc_code code, const char *why)
{
    call->is_closed = true;
    bool has_status = call->conn->methods == NULL && call->has_eof;
    if (!has_status)
        grpc_call_fail(call, code, why);
    defer_call(&call->conn->advance);
}

/* A request that was never sent may have no HTTP/2 stream whose closing would report it. */
static int on_frame_not_sent(nghttp2_session *h2, const nghttp2_frame *frame, int error, void *arg)
{
    struct grpc_conn *c = arg;
    if (frame->hd.type != NGHTTP2_HEADERS)
        return 0;
    LIST_FOR_EACH(call, &c->calls, struct grpc_call, link) {
        if (call->id != frame->hd.stream_id)
            continue;
        if (c->methods != NULL)
            return nghttp2_submit_rst_stream(h2, NGHTTP2_FLAG_NONE, call->id,
                                             NGHTTP2_INTERNAL_ERROR);
        (void)nghttp2_session_set_stream_user_data(h2, call->id, NULL); /* if there is one */
        close_call(call, GRPC_UNAVAILABLE, nghttp2_strerror(error));
    }
    return 0;
}

static int on_stream_closed(nghttp2_session *h2, int32_t id, uint32_t error, void *arg)
{
    (void)error, (void)arg;
    struct grpc_call *call = call_of(h2, id);
    if (call != NULL)
        close_call(call, GRPC_CANCELED, "the peer cancelled the call");
    return 0;
}

static nghttp2_session *h2_new(struct grpc_conn *c)
{
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *options;
    nghttp2_session *h2;
    if (nghttp2_session_callbacks_new(&callbacks) != 0 || nghttp2_option_new(&options) != 0)
        fail_stop("out of memory");
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_chunk);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, on_frame_not_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    nghttp2_option_set_max_send_header_block_length(options, SENT_HEADER_BYTES_MAX);
    int rv = c->methods != NULL ? nghttp2_session_server_new2(&h2, callbacks, c, options)
                                : nghttp2_session_client_new2(&h2, callbacks, c, options);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);

    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, GRPC_CALLS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, GRPC_WINDOW_BYTES},
        {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, FRAME_BYTES_MAX},
    };
    if (rv != 0 ||
        nghttp2_submit_settings(h2, NGHTTP2_FLAG_NONE, settings, ARRAY_SIZE(settings)) != 0 ||
        nghttp2_session_set_local_window_size(h2, NGHTTP2_FLAG_NONE, 0, CONNECTION_WINDOW_BYTES) !=
            0)
        fail_stop("out of memory");
    return h2;
}

/* ---------------------------------------------------------------- the stream */

static void flush(struct grpc_conn *c)
{
    struct buf frames = {0};
    ssize_t n = 0;
    const uint8_t *p;
    while (stream_queued_bytes(c->stream) + frames.len < STREAM_HIGH_BYTES_DEFAULT &&
           (n = nghttp2_session_mem_send(c->h2, &p)) > 0)
        buf_add(&frames, p, (size_t)n);
    if (frames.len > 0 && stream_write_take(c->stream, frames.data, frames.len) && n > 0)
        defer_call(&c->advance);

    if (n < 0) {
        fail(c, nghttp2_strerror((int)n));
    } else if (!nghttp2_session_want_read(c->h2) && !nghttp2_session_want_write(c->h2)) {
        c->is_closing = true;
        stream_finish(c->stream);
    }
}

static void advance(struct grpc_conn *c)
{
    LIST_FOR_EACH(call, &c->calls, struct grpc_call, link)
        if (!c->is_closing)
            grpc_call_advance(call);
    if (!c->is_closing)
        flush(c);
}

static void on_advance(struct defer *d)
{
    advance(CONTAINER_OF(d, struct grpc_conn, advance));
}

static void on_data(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    (void)s;
    struct grpc_conn *c = arg;
    c->is_pinged = false;
    timer_start(&c->silence, GRPC_SILENCE_MS);
    ssize_t rv = nghttp2_session_mem_recv(c->h2, p, n);
    if (rv < 0)
        fail(c, nghttp2_strerror((int)rv));
    else
        advance(c);
}

static void on_eof(struct stream *s, void *arg)
{
    (void)s;
    grpc_close(arg);
}

static void on_drain(struct stream *s, void *arg)
{
    (void)s;
    advance(arg);
}

static void on_stream_gone(struct stream *s, void *arg, int rv, const struct err *e)
{
    (void)s, (void)rv, (void)e;
    struct grpc_conn *c = arg;
    c->is_closing = true;
    LIST_FOR_EACH(each, &c->calls, struct grpc_call, link)
        each->is_closed = true;
    while (!list_empty(&c->calls)) { /* an owner may start another call meanwhile */
        struct grpc_call *call = LIST_FIRST(&c->calls, struct grpc_call, link);
        grpc_call_fail(call, GRPC_UNAVAILABLE, "the connection was closed");
        grpc_call_advance(call);
    }
    assert(c->unread_bytes == 0);
    c->on_closed(c->arg);
    nghttp2_session_del(c->h2);
    defer_cancel(&c->advance);
    timer_stop(&c->silence);
    free(c);
}

static void on_silence(struct timer *t)
{
    struct grpc_conn *c = CONTAINER_OF(t, struct grpc_conn, silence);
    if (c->is_pinged || nghttp2_submit_ping(c->h2, NGHTTP2_FLAG_NONE, NULL) != 0) {
        fail(c, "the peer does not answer");
        return;
    }
    c->is_pinged = true;
    timer_start(&c->silence, GRPC_SILENCE_MS);
    advance(c);
}

struct grpc_conn *grpc_serve(struct stream *s, const struct grpc_method *methods,
                             void (*on_closed)(void *arg), void *arg)
{
    static const struct stream_ops ops = {
        .on_data = on_data, .on_eof = on_eof, .on_drain = on_drain, .on_closed = on_stream_gone};
    struct grpc_conn *c = xmalloc(sizeof(*c));
    *c = (struct grpc_conn){.stream = s, .methods = methods, .on_closed = on_closed, .arg = arg};
    c->h2 = h2_new(c);
    list_init(&c->calls);
    defer_init(&c->advance, stream_loop(s), on_advance);
    timer_init(&c->silence, stream_loop(s), on_silence);
    timer_start(&c->silence, GRPC_SILENCE_MS);
    stream_set_ops(s, &ops, c);
    stream_resume_read(s);
    defer_call(&c->advance);
    return c;
}

struct grpc_conn *grpc_connect(struct stream *s, void (*on_closed)(void *arg), void *arg)
{
    return grpc_serve(s, NULL, on_closed, arg);
}

void grpc_close(struct grpc_conn *c)
{
    if (c->is_closing)
        return;
    c->is_closing = true;
    stream_close(c->stream);
}
