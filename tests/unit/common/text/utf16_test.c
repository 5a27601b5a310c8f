/* utf16_test.c - UTF-16 in both byte orders, and text that only looks like it. */
#include "common/text/utf16.h"

#include "common/buf.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define CONVERT(text, out) utf16_to_utf8(text, sizeof(text) - 1, out)

START_TEST(both_byte_orders_give_characters_of_every_length)
{
    CLEANUP(buf_done) struct buf out = {0};
    ck_assert(CONVERT("\xff\xfex\0\xe4\0\xac\x20\x3d\xd8\x33\xdc", &out));
    ck_assert(CONVERT("\xfe\xff", &out));
    ck_assert(CONVERT("\xfe\xff\0x\0\xe4\x20\xac\xd8\x3d\xdc\x33", &out));
    ck_assert_str_eq(buf_str(&out), "xä€\U0001f433xä€\U0001f433");
}
END_TEST

START_TEST(malformed_text_adds_nothing)
{
    CLEANUP(buf_done) struct buf out = {0};
    ck_assert(!CONVERT("", &out));
    ck_assert(!CONVERT("x\0y\0", &out));
    ck_assert(!CONVERT("\xff\xfex\0y", &out));
    ck_assert(!CONVERT("\xff\xfex\0\x3d\xd8", &out));
    ck_assert(!CONVERT("\xff\xfe\x3d\xd8x\0", &out));
    ck_assert(!CONVERT("\xff\xfe\x33\xdcx\0", &out));
    ck_assert_uint_eq(out.len, 0);
}
END_TEST

UNIT_MAIN("common/utf16", both_byte_orders_give_characters_of_every_length,
          malformed_text_adds_nothing)
