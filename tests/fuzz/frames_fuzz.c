/* frames_fuzz.c - a multiplexed stream (docker's stdcopy). However it is cut, it says the same; and
 * any bytes that are put into frames come out as they went in. */
#include <assert.h>
#include <stdbool.h>
#include <string.h>

#include "cli/base/frames.h"
#include "common/buf.h"
#include "common/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* Each byte behind the number of its stream, so that the order between streams counts too. */
static void on_payload(void *arg, enum frame_stream stream, const char *p, size_t n)
{
    assert(stream <= FRAME_SYSTEM_ERROR && n > 0);
    for (size_t i = 0; i < n; i++)
        buf_add(arg, (const char[]){(char)stream, p[i]}, 2);
}

static int read_in_pieces(const uint8_t *p, size_t n, size_t piece, struct buf *heard)
{
    struct frames f;
    frames_init(&f, on_payload, heard);
    for (size_t at = 0; at < n; at += piece) {
        int rv = frames_feed(&f, (const char *)p + at, n - at < piece ? n - at : piece, NULL);
        if (rv < 0)
            return rv;
    }
    return frames_end(&f, NULL);
}

static bool are_equal(const struct buf *a, const struct buf *b)
{
    return a->len == b->len && (a->len == 0 || memcmp(a->data, b->data, a->len) == 0);
}

static void as_stream(const uint8_t *p, size_t n, size_t piece)
{
    CLEANUP(buf_done) struct buf whole = {0}, cut = {0};
    int rv = read_in_pieces(p, n, n, &whole);
    assert(rv == 0 || rv == ERR_CORRUPT || rv == ERR_EOF);
    assert(read_in_pieces(p, n, piece, &cut) == rv);
    assert(are_equal(&whole, &cut));
}

/* The first byte of each frame's payload says its stream and its length. */
static void as_payload(const uint8_t *p, size_t n, size_t piece)
{
    CLEANUP(buf_done) struct buf wire = {0}, said = {0}, heard = {0};
    for (size_t at = 0, len; at < n; at += len) {
        uint8_t stream = p[at] % 4;
        len = 1 + 3u * p[at] < n - at ? 1 + 3u * p[at] : n - at;
        const uint8_t empty[FRAME_HEADER_BYTES] = {FRAME_STDERR};
        const uint8_t header[] = {stream, 0, 0, 0, 0, 0, (uint8_t)(len >> 8), (uint8_t)len};
        if (len % 5 == 0)
            buf_add(&wire, empty, sizeof(empty));
        buf_add(&wire, header, sizeof(header));
        buf_add(&wire, p + at, len);
        on_payload(&said, (enum frame_stream)stream, (const char *)p + at, len);
    }
    assert(read_in_pieces(wire.data, wire.len, piece, &heard) == 0);
    assert(are_equal(&said, &heard));
    assert(read_in_pieces(wire.data, wire.len - 1, piece, &heard) == ERR_EOF);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (n == 0)
        return 0;
    size_t piece = 1 + p[n - 1] % 19u;
    as_stream(p, n, piece);
    as_payload(p, n, piece);
    return 0;
}
