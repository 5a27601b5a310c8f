/* json_stream.h - the API's streams of JSON objects, one after the other (pull, load, events), cut
 * into objects wherever the network cut them. */
#ifndef CLI_JSON_STREAM_H
#define CLI_JSON_STREAM_H

#include <jansson.h>
#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"

#define JSON_STREAM_OBJECT_BYTES_MAX ((size_t)16 << 20)

struct json_stream {
    struct buf pending;
    int (*on_object)(void *arg, const json_t *object, struct err *e);
    void *arg;
};

/* A client_body_cb whose arg is a struct json_stream: calls on_object per line. */
int json_stream_feed(void *stream, const char *p, size_t n, struct err *e);
/* The last object may end without a line end. Frees what is pending. */
int json_stream_end(struct json_stream *s, struct err *e);

#endif
