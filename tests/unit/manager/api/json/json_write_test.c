/* json_write_test.c - manager/api/json/json_write.c. */
#include "manager/api/json/json_write.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(commas_stand_between_values_only)
{
    struct json_writer w = {0};
    jw_begin(&w, '{');
    jw_key_array(&w, "a");
    jw_string(&w, "x");
    jw_begin(&w, '{');
    jw_end(&w, '}');
    jw_end(&w, ']');
    jw_key_int(&w, "b", -1);
    jw_opt_int(&w, "none", 0);
    jw_key_bool(&w, "c", false);
    jw_end(&w, '}');
    CLEANUP(freep) char *text = jw_text(&w);
    ck_assert_str_eq(text, "{\"a\":[\"x\",{}],\"b\":-1,\"c\":false}");
}
END_TEST

START_TEST(strings_that_agents_send_stay_json)
{
    struct json_writer w = {0};
    jw_string(&w, "\"\\\n\x01\x7f\xc3\xa9\xff\xc0\x80\xed\xa0\x80|\xf0\x9f\x98\x80");
    CLEANUP(freep) char *text = jw_text(&w);
    ck_assert_str_eq(text, "\"\\\"\\\\\\n\\u0001\\u007f\xc3\xa9\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd"
                           "\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd|\xf0\x9f\x98\x80\"");
}
END_TEST

UNIT_MAIN("manager/api/json_write", commas_stand_between_values_only,
          strings_that_agents_send_stay_json)
