/* checksum_test.c - tests common/disk/checksum.c */
#include "common/disk/checksum.h"

#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static const struct sample {
    enum checksum_format format;
    const char *content;
} samples[] = {
    {CHECKSUM_JSON, "{\"a\":1,\"b\":{\"c\":\"}\"}}\n"},
    {CHECKSUM_JSON, "[{\"Addr\":\"10.0.0.1:2377\"},{\"Addr\":\"10.0.0.2:2377\"}]\n"},
    {CHECKSUM_PROTOBUF, "\010\115\022\003abc"},
    {CHECKSUM_TEXT, "code 0\nsignal 0\n"},
};

static struct buf with_checksum(const struct sample *s)
{
    struct buf b = {0};
    checksum_add(s->format, s->content, strlen(s->content), &b);
    return b;
}

static bool is_json(const struct buf *b)
{
    CLEANUP(json_decrefp) json_t *j = json_parse((const char *)b->data, b->len, NULL);
    return j != NULL;
}

START_TEST(content_comes_back_as_it_was_with_and_without_a_checksum)
{
    for (size_t i = 0; i < ARRAY_SIZE(samples); i++) {
        CLEANUP(buf_done) struct buf b = with_checksum(&samples[i]);
        ck_assert_uint_gt(b.len, strlen(samples[i].content));
        ck_assert(samples[i].format != CHECKSUM_JSON || is_json(&b));
        for (int pass = 0; pass < 2; pass++) { /* the second reads an older release's file */
            ck_assert_int_eq(checksum_verify(samples[i].format, &b, NULL), 0);
            ck_assert_str_eq(buf_str(&b), samples[i].content);
        }
    }
}
END_TEST

START_TEST(every_change_of_one_byte_is_noticed)
{
    for (size_t i = 0; i < ARRAY_SIZE(samples); i++) {
        CLEANUP(buf_done) struct buf good = with_checksum(&samples[i]);
        size_t missed = 0;
        for (size_t k = 0; k < good.len * 255; k++) {
            CLEANUP(buf_done) struct buf b = {0};
            buf_add(&b, good.data, good.len);
            b.data[k / 255] ^= (uint8_t)(k % 255 + 1);
            missed += checksum_verify(samples[i].format, &b, NULL) == 0 &&
                      (samples[i].format != CHECKSUM_JSON || is_json(&b));
        }
        ck_assert_uint_eq(missed, 0);
    }
}
END_TEST

START_TEST(a_message_that_is_cut_between_two_fields_is_noticed)
{
    CLEANUP(buf_done) struct buf b = with_checksum(&samples[2]);
    b.len -= 5;
    ck_assert_int_eq(checksum_verify(CHECKSUM_PROTOBUF, &b, NULL), ERR_CORRUPT);
}
END_TEST

START_TEST(content_without_a_place_for_a_checksum_is_unchanged)
{
    static const struct sample plain[] = {
        {CHECKSUM_JSON, "[]\n"}, {CHECKSUM_JSON, "{}"}, {CHECKSUM_PROTOBUF, ""}};
    for (size_t i = 0; i < ARRAY_SIZE(plain); i++) {
        CLEANUP(buf_done) struct buf b = with_checksum(&plain[i]);
        ck_assert_str_eq(buf_str(&b), plain[i].content);
        ck_assert_int_eq(checksum_verify(plain[i].format, &b, NULL), 0);
    }
}
END_TEST

UNIT_MAIN("common/checksum", content_comes_back_as_it_was_with_and_without_a_checksum,
          every_change_of_one_byte_is_noticed, a_message_that_is_cut_between_two_fields_is_noticed,
          content_without_a_place_for_a_checksum_is_unchanged)
