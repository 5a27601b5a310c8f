/* http_message_test.c - tests common/http/http_message.c */
#include "common/http/http_message.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(header_names_match_whatever_their_case)
{
    struct http_fields f = {0};
    http_fields_add(&f, "X-A", "1");
    http_fields_add(&f, "x-a", "2");
    http_fields_add(&f, "Other", "3");
    ck_assert_str_eq(http_header_get(&f, "x-A"), "1");
    ck_assert_uint_eq(http_header_count(&f, "X-A"), 2);
    http_header_set(&f, "X-a", http_header_get(&f, "X-A"));
    ck_assert_uint_eq(http_header_count(&f, "X-A"), 1);
    ck_assert_str_eq(http_header_get(&f, "X-A"), "1");
    ck_assert_uint_eq(http_header_del(&f, "other"), 1);
    ck_assert_ptr_null(http_header_get(&f, "Other"));
    http_fields_done(&f);
}
END_TEST

START_TEST(a_token_is_found_in_any_list_of_that_name)
{
    struct http_fields f = {0};
    http_fields_add(&f, "Connection", "keep-alive ,  Upgrade\t");
    http_fields_add(&f, "Connection", "x");
    ck_assert(http_header_has_token(&f, "connection", "upgrade"));
    ck_assert(http_header_has_token(&f, "connection", "keep-alive"));
    ck_assert(http_header_has_token(&f, "connection", "X"));
    ck_assert(!http_header_has_token(&f, "connection", "up"));
    ck_assert(!http_header_has_token(&f, "connection", "keep-alive ,"));
    http_fields_done(&f);
}
END_TEST

START_TEST(a_header_cannot_smuggle_in_another)
{
    ck_assert(http_header_is_valid("X-A", "b c: d"));
    ck_assert(!http_header_is_valid("X-A", "b\r\nX-B: c"));
    ck_assert(!http_header_is_valid("X A", "b") && !http_header_is_valid("", "b"));
    ck_assert(!http_header_is_valid("X-A:", "b"));
}
END_TEST

static char *path;
static struct http_fields query;

static int split(const char *target)
{
    free(path);
    path = NULL;
    http_fields_done(&query);
    return http_target_split(target, &path, &query, NULL);
}

START_TEST(a_target_is_path_and_parameters)
{
    ck_assert_int_eq(split("/a%2Fb+c?x=1&y=&x=%26+z&&flag&=v"), 0);
    ck_assert_str_eq(path, "/a/b+c");
    ck_assert_uint_eq(query.n, 5);
    ck_assert_str_eq(query.v[2].value, "& z");
    ck_assert_str_eq(http_param_get(&query, "x"), "1");
    ck_assert_str_eq(http_param_get(&query, "flag"), "");
    ck_assert_ptr_null(http_param_get(&query, "X"));
    ck_assert_int_eq(split("http://docker/x?y=z#f"), 0);
    ck_assert_str_eq(path, "/x");
    ck_assert_str_eq(http_param_get(&query, "y"), "z");
    ck_assert_int_eq(split("http://docker"), 0);
    ck_assert_str_eq(path, "/");
    ck_assert_int_eq(split("x"), ERR_INVALID);
    ck_assert_int_eq(split("/%"), ERR_INVALID);
    ck_assert_int_eq(split("/%2"), ERR_INVALID);
    ck_assert_int_eq(split("/a?b=%g0"), ERR_INVALID);
    ck_assert_int_eq(split("/a?b=%00"), ERR_INVALID);
    ck_assert_int_eq(split("/../%2e%2e/"), 0);
    ck_assert_str_eq(path, "/../../");
    (void)split("");
}
END_TEST

START_TEST(booleans_are_dockers)
{
    ck_assert_int_eq(split("/?a=1&b=True&c=0&d=FALSE&e=none&f=&g&h=no&i=yes"), 0);
    ck_assert(http_param_bool(&query, "a", false) && http_param_bool(&query, "b", false));
    ck_assert(!http_param_bool(&query, "c", true) && !http_param_bool(&query, "d", true));
    ck_assert(!http_param_bool(&query, "e", true) && !http_param_bool(&query, "f", true));
    ck_assert(!http_param_bool(&query, "g", true) && !http_param_bool(&query, "h", true));
    ck_assert(http_param_bool(&query, "i", false));
    ck_assert(http_param_bool(&query, "z", true) && !http_param_bool(&query, "z", false));
    (void)split("");
}
END_TEST

START_TEST(an_error_is_a_message_in_json)
{
    CLEANUP(freep) char *body = http_error_body("no such \"x\"\n");
    ck_assert_str_eq(body, "{\"message\":\"no such \\\"x\\\"\\n\"}\n");
    CLEANUP(freep) char *bad = http_error_body("no \xff");
    ck_assert_str_eq(bad, "{\"message\":\"no \xef\xbf\xbd\"}\n");
    ck_assert_str_eq(http_status_word(404), "Not Found");
}
END_TEST

UNIT_MAIN("common/http_message", header_names_match_whatever_their_case,
          a_token_is_found_in_any_list_of_that_name, a_header_cannot_smuggle_in_another,
          a_target_is_path_and_parameters, booleans_are_dockers, an_error_is_a_message_in_json)
