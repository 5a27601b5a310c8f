/* utf8_test.c - what is a character, and what becomes of what is none. */
#include "common/utf8.h"

#include <string.h>

#include "common/err.h"
#include "common/http/http_message.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define NONE "\xef\xbf\xbd"

START_TEST(characters_stay_and_other_bytes_are_replaced)
{
    static const struct {
        const char *given, *mended;
    } cases[] = {
        {"", ""},
        {"plain", "plain"},
        {"\xc3\xa9t\xc3\xa9 \xe2\x82\xac \xf0\x9f\x90\xb3",
         "\xc3\xa9t\xc3\xa9 \xe2\x82\xac \xf0\x9f\x90\xb3"},
        {"cut \xc3", "cut " NONE},
        {"\xe2\x82 x", NONE NONE " x"},
        {"\xff\xfe", NONE NONE},
        {"\xc0\xaf", NONE NONE},          /* overlong '/' */
        {"\xe0\x80\xaf", NONE NONE NONE}, /* the same, longer */
        {"\xed\xa0\x80", NONE NONE NONE}, /* a surrogate */
        {"\xf4\x90\x80\x80", NONE NONE NONE NONE},
        {"\xf4\x8f\xbf\xbf", "\xf4\x8f\xbf\xbf"}, /* the last one */
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        CLEANUP(freep) char *got = utf8_mend(cases[i].given);
        ck_assert_str_eq(got, cases[i].mended);
        ck_assert_int_eq(utf8_is_whole(cases[i].given), strcmp(got, cases[i].given) == 0);
    }
}
END_TEST

START_TEST(an_error_about_wrong_bytes_says_what_is_wrong)
{
    struct err e = {0};
    err_set(&e, ERR_NOT_FOUND, "service %s not found", "\xff");
    ck_assert_str_eq(e.msg, "service " NONE " not found");
    CLEANUP(freep) char *body = http_error_body(e.msg);
    ck_assert_ptr_nonnull(strstr(body, "not found"));
    err_set(&e, ERR_INVALID, "%.2s", "a\xc3\xa9"); /* a cut through a character */
    ck_assert_str_eq(e.msg, "a" NONE);
}
END_TEST

START_TEST(a_message_that_is_shortened_is_cut_between_characters)
{
    for (size_t shift = 0; shift < 4; shift++) {
        char text[4096] = "abc";
        size_t n = shift;
        for (; n + 4 < sizeof(text); n += 4)
            memcpy(text + n, "\xf0\x9f\x90\xb3", 4);
        text[n] = '\0';
        struct err e = {0};
        err_set(&e, ERR_INVALID, "%s", text);
        CLEANUP(freep) char *mended = utf8_mend(e.msg);
        ck_assert_str_eq(e.msg, mended);
        ck_assert_ptr_nonnull(strstr(e.msg, " ... "));
        ck_assert_uint_gt(strlen(e.msg), sizeof(e.msg) - 16);
    }
}
END_TEST

UNIT_MAIN("common/utf8", characters_stay_and_other_bytes_are_replaced,
          an_error_about_wrong_bytes_says_what_is_wrong,
          a_message_that_is_shortened_is_cut_between_characters)
