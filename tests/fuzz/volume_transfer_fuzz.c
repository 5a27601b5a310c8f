/* volume_transfer_fuzz.c - what another node sends during a copy: frames, which must read the same
 * however the bytes are cut, and a survey. */
#include <assert.h>
#include <string.h>

#include "agent/swarmd/transfer/frame.h"
#include "agent/swarmd/transfer/survey.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* Adds the payloads, the types of all frames but data, and "!" for an error. */
static void read_frames(const uint8_t *p, size_t n, size_t piece_bytes, struct buf *out)
{
    struct frame_reader reader = {0};
    while (n > 0) {
        struct frame f;
        size_t offered = n < piece_bytes ? n : piece_bytes;
        ssize_t taken = frame_read(&reader, p, offered, &f, NULL);
        if (taken < 0) {
            buf_adds(out, "!");
            break;
        }
        assert(taken > 0 && (size_t)taken <= offered);
        assert(f.n <= FRAME_BYTES_MAX);
        if (f.type != FRAME_NONE && f.type != FRAME_DATA)
            buf_addf(out, "[%d]", (int)f.type);
        if (f.n > 0)
            buf_add(out, f.p, f.n);
        p += taken;
        n -= (size_t)taken;
    }
    buf_done(&reader.payload);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct buf whole = {0}, in_pieces = {0}, bytes = {0};
    read_frames(p, n, SIZE_MAX, &whole);
    read_frames(p, n, 3, &in_pieces);
    assert(whole.len == in_pieces.len);
    assert(whole.len == 0 || memcmp(whole.data, in_pieces.data, whole.len) == 0);

    struct survey s;
    if (n > 0)
        buf_add(&bytes, p, n);
    if (survey_parse(&bytes, &s, NULL) == 0) {
        assert((s.totals.entries + 1) * sizeof(*s.entries) == n);
        for (size_t i = 1; i < s.totals.entries; i++)
            assert(memcmp(s.entries[i - 1].path, s.entries[i].path, sizeof(s.entries[i].path)) <=
                   0);
    }
    buf_done(&whole);
    buf_done(&in_pieces);
    buf_done(&bytes);
    return 0;
}
