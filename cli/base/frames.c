/* frames.c - see frames.h. */
#include "cli/base/frames.h"

#include <string.h>

void frames_init(struct frames *f,
                 void (*on_payload)(void *arg, enum frame_stream stream, const char *p, size_t n),
                 void *arg)
{
    *f = (struct frames){.on_payload = on_payload, .arg = arg};
}

int frames_feed(struct frames *f, const char *p, size_t n, struct err *e)
{
    while (n > 0) {
        size_t take;
        if (f->left > 0) {
            take = n < f->left ? n : f->left;
            f->on_payload(f->arg, (enum frame_stream)f->header[0], p, take);
            f->left -= (uint32_t)take;
        } else {
            take = FRAME_HEADER_BYTES - f->header_len;
            take = n < take ? n : take;
            memcpy(f->header + f->header_len, p, take);
            f->header_len += take;
            if (f->header_len == FRAME_HEADER_BYTES) {
                const uint8_t *h = f->header;
                if (h[0] > FRAME_SYSTEM_ERROR || h[1] != 0 || h[2] != 0 || h[3] != 0)
                    return err_set(e, ERR_CORRUPT, "not a multiplexed stream (header byte %u)",
                                   h[0]);
                f->left = (uint32_t)h[4] << 24 | (uint32_t)h[5] << 16 | (uint32_t)h[6] << 8 | h[7];
                f->header_len = 0;
            }
        }
        p += take;
        n -= take;
    }
    return 0;
}

int frames_end(const struct frames *f, struct err *e)
{
    if (f->left > 0 || f->header_len > 0)
        return err_set(e, ERR_EOF, "the stream ended in the middle of a frame");
    return 0;
}
