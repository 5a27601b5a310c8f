/* frames.h - takes the Docker API's multiplexed streams apart.
 *
 * Each frame is 8 bytes (stream, 0, 0, 0, big-endian length) and as many payload bytes. Bytes may
 * arrive cut anywhere; payload is handed on as it comes, so that nothing large is ever gathered. */
#ifndef CLI_FRAMES_H
#define CLI_FRAMES_H

#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

#define FRAME_HEADER_BYTES 8

enum frame_stream { FRAME_STDIN = 0, FRAME_STDOUT = 1, FRAME_STDERR = 2, FRAME_SYSTEM_ERROR = 3 };

struct frames {
    uint8_t header[FRAME_HEADER_BYTES];
    size_t header_len;
    uint32_t left; /* payload bytes of the current frame that have not come yet */
    void (*on_payload)(void *arg, enum frame_stream stream, const char *p, size_t n);
    void *arg;
};

void frames_init(struct frames *f,
                 void (*on_payload)(void *arg, enum frame_stream stream, const char *p, size_t n),
                 void *arg);

/* ERR_CORRUPT if a header names no stream that exists. */
int frames_feed(struct frames *f, const char *p, size_t n, struct err *e);

/* ERR_EOF if the stream stopped inside a frame. */
int frames_end(const struct frames *f, struct err *e);

#endif
