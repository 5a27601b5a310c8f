/* http_exchange.c - see http_exchange.h. */
#include "common/http/http_exchange.h"

#include <assert.h>
#include <strings.h>

#define READ_BYTES 65536

void http_request_write(const struct http_client_request *q, struct buf *out)
{
    buf_addf(out, "%s %s HTTP/1.1\r\n", q->method, q->target);
    if (q->headers == NULL || http_header_get(q->headers, "Host") == NULL)
        buf_adds(out, "Host: localhost\r\n");
    if (q->headers != NULL)
        http_fields_write(q->headers, out);
    if (q->stream_body && q->content_length < 0)
        buf_adds(out, "Transfer-Encoding: chunked\r\n");
    else if (q->stream_body)
        buf_addf(out, "Content-Length: %lld\r\n", (long long)q->content_length);
    else if (q->body_len > 0 || strcasecmp(q->method, "POST") == 0)
        buf_addf(out, "Content-Length: %zu\r\n", q->body_len);
    if (q->upgrade != NULL)
        buf_addf(out, "Connection: Upgrade\r\nUpgrade: %s\r\n", q->upgrade);
    else if (!q->keep_alive)
        buf_adds(out, "Connection: close\r\n");
    buf_adds(out, "\r\n");
    buf_add(out, q->body, q->body_len);
}

void http_reader_start(struct http_reader *r, const char *method)
{
    r->is_head = strcasecmp(method, "HEAD") == 0;
    http_parse_start(&r->parse, false, r->is_head, HTTP_CLIENT_MAX_HEAD_BYTES);
}

void http_reader_done(struct http_reader *r)
{
    http_parse_done(&r->parse);
    buf_wipe(&r->in);
    r->at = 0;
}

static enum http_event step(struct http_reader *r, size_t n, struct err *e)
{
    size_t used;
    assert(n <= r->in.len - r->at);
    enum http_event event = http_parse_step(&r->parse, r->in.data + r->at, n, &used, e);
    r->at += used;
    r->ended = event == HTTP_EVENT_END;
    return event;
}

enum http_event http_reader_next(struct http_reader *r, struct err *e)
{
    while (!r->ended && r->at < r->in.len) {
        enum http_event event = step(r, r->in.len - r->at, e);
        if (event != HTTP_EVENT_HEAD)
            return event;
        /* The parser stops before the head's last byte. A response without a body ends with it. */
        if (step(r, 1, e) == HTTP_EVENT_BAD)
            return HTTP_EVENT_BAD;
        if (r->parse.status / 100 != 1 || r->parse.status == 101)
            return HTTP_EVENT_HEAD;
        r->ended = false;
        http_parse_done(&r->parse);
        http_parse_start(&r->parse, false, r->is_head, HTTP_CLIENT_MAX_HEAD_BYTES);
    }
    return r->ended ? HTTP_EVENT_END : HTTP_EVENT_MORE;
}

int http_reader_wait(struct http_reader *r, http_read_fn read_more, void *arg, struct err *e)
{
    enum http_event event;
    while ((event = http_reader_next(r, e)) == HTTP_EVENT_MORE) {
        assert(r->at == r->in.len);
        r->at = r->in.len = 0;
        ssize_t n = read_more(arg, buf_reserve(&r->in, READ_BYTES), READ_BYTES, e);
        if (n < 0)
            return (int)n;
        if (n == 0 && http_parse_eof(&r->parse, e) == HTTP_EVENT_BAD)
            return HTTP_EVENT_BAD;
        r->ended = n == 0;
        r->in.len = (size_t)n;
    }
    return (int)event;
}
