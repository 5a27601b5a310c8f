/* http_client.h - one HTTP/1.1 request over a stream that it has to itself meanwhile.
 *
 * Used by swarmd to ask its manager, by http_proxy(), and by tests. (Registries are fetched with
 * libcurl, elsewhere.) */
#ifndef COMMON_HTTP_CLIENT_H
#define COMMON_HTTP_CLIENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/http/http_exchange.h"

struct http_client;
struct stream;
struct stream_ops;

/* Valid from on_head() to on_end(). */
struct http_response {
    int status;
    struct http_fields headers;
    bool until_eof; /* neither length nor chunks: the body ends with the connection, or the server
                       has taken the stream over (101, or Docker's 200 for attach) */
};

struct http_client_ops {
    void (*on_head)(struct http_client *c, void *arg, const struct http_response *resp);
    void (*on_data)(struct http_client *c, void *arg, const uint8_t *p, size_t n); /* borrowed */
    /* Once: 0 when the whole response is here, else why not; ERR_CANCELED after
     * http_client_close(). Not after http_client_hijack(). */
    void (*on_end)(struct http_client *c, void *arg, int rv, const struct err *e);
    void (*on_drain)(struct http_client *c, void *arg); /* of a streamed request body */
};

/* Takes `s`, open or connecting. */
struct http_client *http_client_new(struct stream *s);

/* Once. A failed connection is told in on_end(). `ops` is borrowed. */
void http_client_request(struct http_client *c, const struct http_client_request *q,
                         const struct http_client_ops *ops, void *arg);
/* The rest of the body, with q->stream_body. False: the queue is full, stop until on_drain(). */
bool http_client_body(struct http_client *c, const void *p, size_t n);
void http_client_body_end(struct http_client *c);

void http_client_pause(struct http_client *c); /* no more on_data() ... */
void http_client_resume(struct http_client *c);

/* From on_head(), when resp->status is 101 or resp->until_eof: ends the client and gives its stream
 * to `ops`; what was read behind the head comes first in on_data(). `c` is gone. */
struct stream *http_client_hijack(struct http_client *c, const struct stream_ops *ops, void *arg);

struct stream *http_client_stream(const struct http_client *c); /* NULL once it has closed */

/* From an on_end() with 0, in place of http_client_close(): ends the client and gives its stream to
 * `ops`. NULL, and closed, if the stream is not fit for another request. */
struct stream *http_client_release(struct http_client *c, const struct stream_ops *ops, void *arg);

/* Ends the connection; a request in hand gets ERR_CANCELED. `c` must not be used again. */
void http_client_close(struct http_client *c);

#endif
