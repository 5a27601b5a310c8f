/* json_test.c - tests common/json.h. */
#include "common/json.h"

#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static json_t *parsed(const char *text)
{
    struct err e = {0};
    json_t *j = json_parse(text, strlen(text), &e);
    ck_assert_msg(j != NULL, "%s", e.msg);
    return j;
}

START_TEST(keys_match_whatever_their_case_and_null_is_absent)
{
    CLEANUP(json_decrefp) json_t *j = parsed("{\"healthCHECK\": 7, \"Image\": null}");
    ck_assert_int_eq(json_integer_value(json_get(j, "Healthcheck")), 7);
    ck_assert_ptr_null(json_get(j, "Image"));
    ck_assert_ptr_null(json_get(j, "Other"));
}
END_TEST

START_TEST(a_member_of_another_type_is_an_error_that_names_it)
{
    CLEANUP(json_decrefp) json_t *j = parsed("{\"Name\": 7, \"Replicas\": -1}");
    const char *name = "kept";
    uint64_t replicas = 3;
    struct err e = {0};
    ck_assert_int_eq(json_get_string(j, "Name", &name, &e), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.msg, "Name"));
    ck_assert_str_eq(name, "kept");
    ck_assert_int_eq(json_get_uint64(j, "Replicas", &replicas, &e), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.msg, "Replicas"));
    ck_assert_uint_eq(replicas, 3);
}
END_TEST

START_TEST(a_real_is_an_integer_if_it_is_one_and_fits)
{
    CLEANUP(json_decrefp)
    json_t *j =
        parsed("{\"Size\": 1e9, \"Half\": 1.5, \"Huge\": 1e300, \"Least\": -9223372036854775808.0, "
               "\"Most\": 9223372036854775808.0}");
    int64_t v = 0;
    ck_assert_int_eq(json_get_int64(j, "Size", &v, NULL), 0);
    ck_assert_int_eq(v, 1000000000);
    ck_assert_int_eq(json_get_int64(j, "Least", &v, NULL), 0);
    ck_assert(v == INT64_MIN);
    ck_assert_int_eq(json_get_int64(j, "Half", &v, NULL), ERR_INVALID);
    ck_assert_int_eq(json_get_int64(j, "Huge", &v, NULL), ERR_INVALID);
    ck_assert_int_eq(json_get_int64(j, "Most", &v, NULL), ERR_INVALID);
}
END_TEST

START_TEST(a_number_beyond_64_signed_bits_is_refused_by_its_key)
{
    static const char *const cases[][2] = {{"{\"Most\" : 18446744073709551615}", ": Most is out"},
                                           {"{\"Size\":-9223372036854775809}", ": Size is out"},
                                           {"{\"a\":[9223372036854775808]}", ": a number is out"},
                                           {"{\"\":1e999}", ": a number is out"},
                                           {"9223372036854775808", ": a number is out"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct err e = {0};
        ck_assert_ptr_null(json_parse(cases[i][0], strlen(cases[i][0]), &e));
        ck_assert_msg(strstr(e.msg, cases[i][1]) != NULL, "%s", e.msg);
    }
}
END_TEST

START_TEST(what_stands_behind_the_text_is_an_error)
{
    struct err e = {0};
    ck_assert_ptr_null(json_parse("{} x", 4, &e));
    ck_assert_int_eq(e.code, ERR_INVALID);
}
END_TEST

START_TEST(filling_in_leaves_what_is_there)
{
    CLEANUP(json_decrefp) json_t *j = parsed("{\"Mode\": {\"Order\": \"x\"}, \"Labels\": null}");
    json_fill(json_inside(j, "Mode"), "Order", json_string("y"));
    json_fill(json_inside(j, "Mode"), "Delay", json_integer(5));
    json_inside(j, "Labels");
    CLEANUP(json_decrefp)
    json_t *want = parsed("{\"Mode\": {\"Order\": \"x\", \"Delay\": 5}, \"Labels\": {}}");
    ck_assert(json_equal(j, want));
}
END_TEST

START_TEST(a_list_of_strings_is_read_as_it_was_written)
{
    char *const words[] = {"a", "", "b c", NULL};
    char **read;
    CLEANUP(json_decrefp)
    json_t *j = json_pack("{s:o s:o}", "words", json_strings(words), "none", json_strings(NULL));
    ck_assert_int_eq(json_get_strings(j, "words", &read, NULL), 0);
    ck_assert_uint_eq(strv_len(read), 3);
    for (size_t i = 0; i < 3; i++)
        ck_assert_str_eq(read[i], words[i]);
    strv_free(read);
    ck_assert_uint_eq(json_array_size(json_object_get(j, "none")), 0);
}
END_TEST

UNIT_MAIN("common/json", a_list_of_strings_is_read_as_it_was_written,
          keys_match_whatever_their_case_and_null_is_absent,
          a_member_of_another_type_is_an_error_that_names_it,
          a_real_is_an_integer_if_it_is_one_and_fits,
          a_number_beyond_64_signed_bits_is_refused_by_its_key,
          what_stands_behind_the_text_is_an_error, filling_in_leaves_what_is_there)
