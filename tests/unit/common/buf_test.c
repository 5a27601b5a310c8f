/* buf_test.c - tests common/buf.c */
#include "common/buf.h"

#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

START_TEST(a_formatted_text_of_any_length_is_added_whole)
{
    for (int n = 1; n < 600; n++) {
        CLEANUP(buf_done) struct buf b = {0};
        buf_addf(&b, "%*s", n, "x");
        buf_addf(&b, "%sy", buf_str(&b)); /* an argument may point into the buffer */
        ck_assert_uint_eq(b.len, (2 * (size_t)n) + 1);
        ck_assert_str_eq(buf_str(&b) + b.len - 2, "xy");
    }
}
END_TEST

UNIT_MAIN("common/buf", a_formatted_text_of_any_length_is_added_whole)
