/* frames_test.c - the 8-byte frames of multiplexed streams. */
#include "cli/base/frames.h"

#include <string.h>

#include "common/buf.h"
#include "tests/lib/unit.h"

static const char stream[] =
    "\1\0\0\0\0\0\0\3out\2\0\0\0\0\0\0\4err!\1\0\0\0\0\0\0\0\1\0\0\0\0\0\0\1x";
#define STREAM_BYTES (sizeof(stream) - 1)

static void collect(void *arg, enum frame_stream which, const char *p, size_t n)
{
    struct buf *streams = arg;
    buf_add(&streams[which], p, n);
}

START_TEST(a_stream_comes_apart_wherever_it_is_cut)
{
    for (size_t cut = 0; cut <= STREAM_BYTES; cut++) {
        struct buf got[4] = {0};
        struct frames f;
        frames_init(&f, collect, got);
        ck_assert_int_eq(frames_feed(&f, stream, cut, NULL), 0);
        ck_assert_int_eq(frames_feed(&f, stream + cut, STREAM_BYTES - cut, NULL), 0);
        ck_assert_int_eq(frames_end(&f, NULL), 0);
        ck_assert_str_eq(buf_str(&got[1]), "outx");
        ck_assert_str_eq(buf_str(&got[2]), "err!");
        for (int i = 0; i < 4; i++)
            buf_done(&got[i]);
    }
}
END_TEST

START_TEST(an_unknown_stream_is_corrupt)
{
    struct buf got[4] = {0};
    struct frames f;
    frames_init(&f, collect, got);
    ck_assert_int_eq(frames_feed(&f, "hello wo", 8, NULL), ERR_CORRUPT);
}
END_TEST

START_TEST(an_end_inside_a_frame_is_noticed)
{
    struct buf got[4] = {0};
    struct frames f;
    frames_init(&f, collect, got);
    ck_assert_int_eq(frames_feed(&f, stream, 9, NULL), 0);
    ck_assert_int_eq(frames_end(&f, NULL), ERR_EOF);
    buf_done(&got[1]);
}
END_TEST

UNIT_MAIN("cli/frames", a_stream_comes_apart_wherever_it_is_cut, an_unknown_stream_is_corrupt,
          an_end_inside_a_frame_is_noticed)
