/* http_client.c - see http_client.h. */
#include "common/http/http_client.h"

#include <assert.h>

#include "common/buf.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/stream.h"

struct http_client {
    struct stream *stream; /* NULL when closed or hijacked */
    struct http_reader reader;
    struct defer kick;
    struct buf unsent; /* the head waits a turn for a streamed body: the server then wakes once */

    bool asked; /* a request is in hand, until its on_end() */
    const struct http_client_ops *ops;
    void *arg;
    struct http_response resp;
    bool head_told, paused;
    bool chunked, body_sent; /* of the request */
    bool keep_alive;         /* by the words of both sides */

    bool eof, closing; /* closing: http_client_close() was called */
    int rv;            /* what ended the connection */
    struct err why;
};

static const struct stream_ops client_stream_ops;
static void on_kick(struct defer *d);

struct http_client *http_client_new(struct stream *s)
{
    struct http_client *c = xcalloc(1, sizeof(*c));
    c->stream = s;
    defer_init(&c->kick, stream_loop(s), on_kick);
    stream_set_ops(s, &client_stream_ops, c);
    stream_resume_read(s);
    return c;
}

/* ---- The request ---- */

static bool send_unsent(struct http_client *c)
{
    struct buf out = c->unsent;
    c->unsent = (struct buf){0};
    if (c->stream != NULL && out.len > 0)
        return stream_write_take(c->stream, out.data, out.len);
    buf_wipe(&out);
    return true;
}

void http_client_request(struct http_client *c, const struct http_client_request *q,
                         const struct http_client_ops *ops, void *arg)
{
    assert(c->ops == NULL && !c->closing);
    c->asked = true;
    c->ops = ops;
    c->arg = arg;
    c->chunked = q->stream_body && q->content_length < 0;
    c->body_sent = !q->stream_body;
    c->keep_alive = q->keep_alive;
    http_reader_start(&c->reader, q->method);
    defer_call(&c->kick);
    http_request_write(q, &c->unsent);
    if (c->body_sent)
        (void)send_unsent(c);
}

bool http_client_body(struct http_client *c, const void *p, size_t n)
{
    assert(!c->body_sent);
    if (c->stream == NULL || n == 0)
        return true;
    if (c->chunked)
        buf_addf(&c->unsent, "%zx\r\n", n);
    buf_add(&c->unsent, p, n);
    if (c->chunked)
        buf_adds(&c->unsent, "\r\n");
    return send_unsent(c);
}

void http_client_body_end(struct http_client *c)
{
    assert(!c->body_sent);
    c->body_sent = true;
    if (c->chunked)
        buf_adds(&c->unsent, "0\r\n\r\n");
    (void)send_unsent(c);
    defer_call(&c->kick);
}

/* ---- The response ---- */

static void tell_end(struct http_client *c, int rv, const struct err *e)
{
    assert(c->asked);
    c->asked = false;
    http_parse_done(&c->reader.parse);
    http_fields_done(&c->resp.headers);
    if (c->ops->on_end != NULL)
        c->ops->on_end(c, c->arg, rv, e);
}

static void on_head(struct http_client *c)
{
    struct http_parse *m = &c->reader.parse;
    c->resp = (struct http_response){
        .status = m->status, .headers = m->headers, .until_eof = m->until_eof};
    m->headers = (struct http_fields){0};
    c->head_told = true;
    c->keep_alive &= m->keep_alive && !m->until_eof;
    if (c->ops->on_head != NULL)
        c->ops->on_head(c, c->arg, &c->resp);
}

static void fail(struct http_client *c, int rv, const struct err *e)
{
    if (c->stream != NULL)
        stream_close(c->stream);
    tell_end(c, rv, e);
}

/* One event. False if there is nothing to do until something comes. */
static bool parse_some(struct http_client *c)
{
    struct err e = {0};
    if (!c->asked || c->reader.ended || c->paused || c->closing)
        return false;
    switch (http_reader_next(&c->reader, &e)) {
    case HTTP_EVENT_MORE:
        return false;
    case HTTP_EVENT_HEAD:
        on_head(c);
        return true;
    case HTTP_EVENT_BODY:
        if (c->ops->on_data != NULL)
            c->ops->on_data(c, c->arg, c->reader.parse.body, c->reader.parse.body_len);
        return true;
    case HTTP_EVENT_END:
        return false;
    case HTTP_EVENT_BAD:
        break;
    }
    e.code = ERR_CORRUPT;
    fail(c, e.code, &e);
    return false;
}

/* Nothing more will come. */
static void take_end(struct http_client *c)
{
    struct err e = {0};
    if (c->closing) {
        (void)err_set(&e, ERR_CANCELED, "closed");
    } else if (c->eof && c->reader.parse.begun &&
               http_parse_eof(&c->reader.parse, &e) == HTTP_EVENT_END) {
        c->reader.ended = true;
        return;
    } else if (c->stream == NULL && c->rv != ERR_EOF) {
        e = c->why;
    } else {
        (void)err_set(&e, ERR_EOF, "the server closed the connection before it responded");
    }
    fail(c, e.code, &e);
}

/* Frees the client when nothing refers to it: its owner has closed it, its stream has gone. */
static void free_if_done(struct http_client *c)
{
    if (!c->closing || c->stream != NULL || c->asked)
        return;
    defer_cancel(&c->kick);
    http_reader_done(&c->reader);
    free(c);
}

static void advance(struct http_client *c)
{
    (void)send_unsent(c);
    while (parse_some(c))
        ;
    buf_consume(&c->reader.in, c->reader.at);
    c->reader.at = 0;
    bool over = c->closing || c->eof || c->stream == NULL;
    if (c->asked && !c->reader.ended && over &&
        (c->closing || (c->reader.in.len == 0 && !c->paused)))
        take_end(c);
    if (c->asked && c->reader.ended)
        tell_end(c, 0, NULL);
    free_if_done(c);
}

static void on_kick(struct defer *d)
{
    advance(CONTAINER_OF(d, struct http_client, kick));
}

static void on_stream_data(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    struct http_client *c = arg;
    (void)s;
    if (c->reader.ended) { /* behind the answer: nobody's */
        c->keep_alive = false;
        return;
    }
    buf_add(&c->reader.in, p, n);
    advance(c);
}

static void on_stream_eof(struct stream *s, void *arg)
{
    struct http_client *c = arg;
    (void)s;
    c->eof = true;
    advance(c);
}

static void on_stream_drain(struct stream *s, void *arg)
{
    struct http_client *c = arg;
    (void)s;
    if (c->asked && c->ops->on_drain != NULL)
        c->ops->on_drain(c, c->arg);
}

static void on_stream_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    struct http_client *c = arg;
    (void)s;
    c->stream = NULL;
    c->rv = rv;
    c->why = *e;
    advance(c);
}

static const struct stream_ops client_stream_ops = {.on_data = on_stream_data,
                                                    .on_eof = on_stream_eof,
                                                    .on_drain = on_stream_drain,
                                                    .on_closed = on_stream_closed};

/* ---- The rest ---- */

void http_client_pause(struct http_client *c)
{
    c->paused = true;
    if (c->stream != NULL)
        stream_pause_read(c->stream);
}

void http_client_resume(struct http_client *c)
{
    c->paused = false;
    if (c->stream != NULL)
        stream_resume_read(c->stream);
    defer_call(&c->kick);
}

struct stream *http_client_hijack(struct http_client *c, const struct stream_ops *ops, void *arg)
{
    assert(c->asked && c->head_told && c->resp.until_eof);
    struct stream *s = STEAL(c->stream);
    if (s != NULL) {
        stream_set_ops(s, ops, arg);
        stream_unread(s, c->reader.in.data + c->reader.at, c->reader.in.len - c->reader.at);
        stream_resume_read(s);
    }
    c->asked = false; /* no on_end(): the exchange has become the stream */
    c->closing = true;
    http_parse_done(&c->reader.parse);
    http_fields_done(&c->resp.headers);
    defer_call(&c->kick); /* frees it */
    return s;
}

struct stream *http_client_stream(const struct http_client *c)
{
    return c->stream;
}

void http_client_close(struct http_client *c)
{
    assert(!c->closing);
    c->closing = true;
    if (c->stream != NULL)
        stream_close(c->stream);
    defer_call(&c->kick);
}

struct stream *http_client_release(struct http_client *c, const struct stream_ops *ops, void *arg)
{
    assert(c->reader.ended && !c->asked);
    bool is_fit = c->keep_alive && c->body_sent && !c->eof && c->reader.in.len == 0;
    struct stream *s = is_fit ? STEAL(c->stream) : NULL;
    if (s != NULL) {
        stream_set_ops(s, ops, arg);
        stream_resume_read(s);
    }
    http_client_close(c);
    return s;
}
