/* websocket.c - see websocket.h. */
#include "agent/swarmd/api/exec/websocket.h"

#include <assert.h>
#include <openssl/sha.h>
#include <string.h>
#include <wslay/wslay.h>

#include "common/http/heartbeat.h"
#include "common/http/http_server.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/stream.h"
#include "common/text/base64.h"

#define KEY_CHARS      24                                     /* 16 bytes in base64 */
#define ACCEPT_GUID    "258EAFA5-E914-47DA-95CA-C5AB0DC85B11" /* RFC 6455, 1.3 */
#define TEXT_HEARTBEAT "{\"Type\":\"heartbeat\"}"

struct websocket {
    struct stream *stream;
    wslay_event_context_ptr frames;
    const uint8_t *in; /* what wslay has yet to take of the last read */
    size_t in_len;
    struct buf out; /* what it has written since the last flush() */
    struct timer heartbeat;
    bool wants_text_heartbeats;
    bool is_paused, is_full, is_over;
    const struct websocket_ops *ops;
    void *arg;
};

/* ---- wslay's callbacks ---- */

static ssize_t on_wants_bytes(wslay_event_context_ptr frames, uint8_t *to, size_t room, int flags,
                              void *arg)
{
    struct websocket *ws = arg;
    size_t n = ws->in_len < room ? ws->in_len : room;
    (void)flags;
    if (n == 0) {
        wslay_event_set_error(frames, WSLAY_ERR_WOULDBLOCK);
        return -1;
    }
    memcpy(to, ws->in, n);
    ws->in += n;
    ws->in_len -= n;
    return (ssize_t)n;
}

static ssize_t on_has_bytes(wslay_event_context_ptr frames, const uint8_t *p, size_t n, int flags,
                            void *arg)
{
    struct websocket *ws = arg;
    (void)frames, (void)flags;
    buf_add(&ws->out, p, n);
    return (ssize_t)n;
}

static void on_message(wslay_event_context_ptr frames, const struct wslay_event_on_msg_recv_arg *m,
                       void *arg)
{
    const struct websocket *ws = arg;
    (void)frames;
    if (!ws->is_over && (m->opcode == WSLAY_TEXT_FRAME || m->opcode == WSLAY_BINARY_FRAME))
        ws->ops->on_message(ws->arg,
                            m->opcode == WSLAY_TEXT_FRAME ? WEBSOCKET_TEXT : WEBSOCKET_BINARY,
                            m->msg, m->msg_length);
}

/* ---- the stream ---- */

static void update_reading(const struct websocket *ws)
{
    if (ws->is_paused || ws->is_full)
        stream_pause_read(ws->stream);
    else
        stream_resume_read(ws->stream);
}

static void flush(struct websocket *ws)
{
    if (wslay_event_send(ws->frames) != 0) {
        websocket_close(ws);
        return;
    }
    struct buf out = ws->out;
    ws->out = (struct buf){0};
    ws->is_full |= !stream_write_take(ws->stream, out.data, out.len);
    update_reading(ws);
}

static void send_message(struct websocket *ws, uint8_t opcode, const void *p, size_t n)
{
    const struct wslay_event_msg m = {.opcode = opcode, .msg = p, .msg_length = n};
    if (ws->is_over)
        return;
    if (wslay_event_queue_msg(ws->frames, &m) == WSLAY_ERR_NOMEM) /* or it is closing anyway */
        websocket_close(ws);
    else
        flush(ws);
}

static void on_heartbeat(struct timer *t)
{
    struct websocket *ws = CONTAINER_OF(t, struct websocket, heartbeat);
    if (!ws->is_full && ws->wants_text_heartbeats)
        send_message(ws, WSLAY_TEXT_FRAME, TEXT_HEARTBEAT, strlen(TEXT_HEARTBEAT));
    else if (!ws->is_full)
        send_message(ws, WSLAY_PONG, "", 0);
    timer_start(t, HEARTBEAT_PERIOD_MS);
}

/* wslay stops reading after a close frame or a violation of the protocol, and queues the answer. */
static void on_data(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    struct websocket *ws = arg;
    (void)s;
    ws->in = p;
    ws->in_len = n;
    int rv = wslay_event_recv(ws->frames);
    ws->in_len = 0;
    if (rv != 0 || !wslay_event_want_read(ws->frames))
        websocket_finish(ws);
    else if (!ws->is_over)
        flush(ws);
}

static void on_eof(struct stream *s, void *arg)
{
    (void)s;
    websocket_close(arg);
}

static void on_drain(struct stream *s, void *arg)
{
    struct websocket *ws = arg;
    (void)s;
    ws->is_full = false;
    update_reading(ws);
    ws->ops->on_drain(ws->arg);
}

static void on_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    struct websocket *ws = arg;
    (void)s, (void)rv, (void)e; /* people close their browsers */
    ws->ops->on_closed(ws->arg);
    timer_stop(&ws->heartbeat);
    wslay_event_context_free(ws->frames);
    buf_done(&ws->out);
    free(ws);
}

/* ---- the owner's calls ---- */

int websocket_check(const struct http_request *r, struct err *e)
{
    const char *key = http_header_get(&r->headers, "Sec-WebSocket-Key");
    if (!http_wants_upgrade(r) || !http_header_has_token(&r->headers, "Upgrade", "websocket") ||
        !http_header_has_token(&r->headers, "Sec-WebSocket-Version", "13") || key == NULL ||
        strlen(key) != KEY_CHARS || !base64_is_strict(key) || r->has_body)
        return err_set(e, ERR_INVALID, "this endpoint needs a WebSocket handshake, of version 13");
    return 0;
}

static void add_handshake_headers(struct http_request *r, const char *protocol)
{
    CLEANUP(freep)
    char *text = xasprintf("%s" ACCEPT_GUID, http_header_get(&r->headers, "Sec-WebSocket-Key"));
    uint8_t digest[SHA_DIGEST_LENGTH] = {0};
    char accept[BASE64_SIZE(SHA_DIGEST_LENGTH)];
    (void)SHA1((const uint8_t *)text, strlen(text), digest); /* the client refuses a wrong one */
    base64_format(accept, digest, sizeof(digest));
    http_reply_header(r, "Sec-WebSocket-Accept", accept);
    if (http_header_has_token(&r->headers, "Sec-WebSocket-Protocol", protocol))
        http_reply_header(r, "Sec-WebSocket-Protocol", protocol);
}

struct websocket *websocket_accept(struct http_request *r, const char *protocol,
                                   const struct websocket_ops *ops, void *arg)
{
    static const struct stream_ops stream_ops = {
        .on_data = on_data, .on_eof = on_eof, .on_drain = on_drain, .on_closed = on_closed};
    static const struct wslay_event_callbacks callbacks = {.recv_callback = on_wants_bytes,
                                                           .send_callback = on_has_bytes,
                                                           .on_msg_recv_callback = on_message};
    struct websocket *ws = xmalloc(sizeof(*ws));
    *ws = (struct websocket){.is_paused = true, .ops = ops, .arg = arg};
    ws->wants_text_heartbeats = http_param_bool(&r->query, HEARTBEAT_PARAM, false);
    add_handshake_headers(r, protocol);
    http_reply_header(r, HEARTBEAT_HEADER, "1");
    ws->stream = http_hijack(r, 101, NULL, &stream_ops, ws);
    if (ws->stream == NULL) {
        free(ws);
        return NULL;
    }
    int rv = wslay_event_context_server_init(&ws->frames, &callbacks, ws);
    assert(rv == 0); /* it fails only for lack of memory */
    wslay_event_config_set_max_recv_msg_length(ws->frames, WEBSOCKET_MESSAGE_BYTES_MAX);
    timer_init(&ws->heartbeat, stream_loop(ws->stream), on_heartbeat);
    timer_start(&ws->heartbeat, ws->wants_text_heartbeats ? 0 : HEARTBEAT_PERIOD_MS);
    update_reading(ws);
    return ws;
}

bool websocket_send(struct websocket *ws, enum websocket_kind kind, const void *p, size_t n)
{
    send_message(ws, kind == WEBSOCKET_TEXT ? WSLAY_TEXT_FRAME : WSLAY_BINARY_FRAME, p, n);
    return !ws->is_full;
}

void websocket_pause(struct websocket *ws)
{
    ws->is_paused = true;
    update_reading(ws);
}

void websocket_resume(struct websocket *ws)
{
    ws->is_paused = false;
    update_reading(ws);
}

void websocket_finish(struct websocket *ws)
{
    if (ws->is_over)
        return;
    ws->is_over = true;
    /* It is refused if wslay has queued one with another code. */
    (void)wslay_event_queue_close(ws->frames, WSLAY_CODE_NORMAL_CLOSURE, NULL, 0);
    flush(ws);
    stream_finish(ws->stream);
}

void websocket_close(struct websocket *ws)
{
    ws->is_over = true;
    stream_close(ws->stream);
}
