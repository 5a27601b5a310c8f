/* http_exchange.h - a client's side of HTTP/1.1 without a connection: writes a request, and reads
 * its response event by event.
 *
 * http_client.h drives it on a loop. The CLI and the calls to volume plugins, which block, drive it
 * with http_reader_wait(). */
#ifndef COMMON_HTTP_EXCHANGE_H
#define COMMON_HTTP_EXCHANGE_H

#include <sys/types.h>

#include "common/http/http_parse.h"

#define HTTP_CLIENT_MAX_HEAD_BYTES (64 * 1024)

struct http_client_request {
    const char *method, *target;
    const struct http_fields *headers; /* borrowed for the call; NULL: none. Host: is added if
                                          missing; the length headers are ours */
    const void *body;
    size_t body_len;
    bool stream_body;       /* more of the body may follow, chunked ... */
    int64_t content_length; /* ... or, if not negative, with this length (only with stream_body) */
    const char *upgrade;    /* NULL, or "tcp": ask for it */
    bool keep_alive;        /* the connection is wanted for another request */
};

struct http_reader {
    struct http_parse parse; /* the status, the headers, the last piece of the body */
    struct buf in;           /* received; the first `at` bytes of it are parsed */
    size_t at;
    bool is_head, ended;
};

/* Blocks for at most `n` bytes. Returns how many, 0 at the connection's end, or an error. */
typedef ssize_t (*http_read_fn)(void *arg, void *p, size_t n, struct err *e);

/* Adds the head and q->body to `out`. */
void http_request_write(const struct http_client_request *q, struct buf *out);

/* Prepares a zeroed reader for the response to a request with this method. */
void http_reader_start(struct http_reader *r, const char *method);
void http_reader_done(struct http_reader *r);

/* The next event in r->in. Interim responses (1xx, but not 101) are skipped. After HTTP_EVENT_HEAD
 * the whole head is parsed, so what is left in r->in belongs to the body or to a hijacker. */
enum http_event http_reader_next(struct http_reader *r, struct err *e);

/* The same, but calls `read_more` until there is an event, and returns its error if it fails. After
 * that error it may be called again. */
int http_reader_wait(struct http_reader *r, http_read_fn read_more, void *arg, struct err *e);

#endif
