/* sheet_test.c - what inspect --pretty prints. */
#include "cli/base/sheet.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

/* `object` (a reference that this takes) as one line. */
static void assert_line(json_t *object, enum sheet_kind kind, const char *want)
{
    const struct sheet_line line = {"At:\t", "At", kind, NULL};
    CLEANUP(freep) char *said = NULL;
    size_t len;
    FILE *f = open_memstream(&said, &len);
    ck_assert_ptr_nonnull(f);
    sheet_print(f, object, &line, 1);
    ck_assert_int_eq(fclose(f), 0);
    json_decref(object);
    ck_assert_str_eq(said, want);
}

START_TEST(a_moment_is_printed_as_go_prints_it_without_noughts_at_its_end)
{
    static const struct {
        const char *stored, *printed;
    } cases[] = {
        {"2026-11-24T03:04:51.658890900Z", "At:\t2026-11-24 03:04:51.6588909 +0000 utc\n"},
        {"2026-11-24T03:04:50.000000001Z", "At:\t2026-11-24 03:04:50.000000001 +0000 utc\n"},
        {"2026-11-24T03:04:50.000000000Z", "At:\t2026-11-24 03:04:50 +0000 utc\n"},
        {"2026-11-24T03:04:50Z", "At:\t2026-11-24 03:04:50 +0000 utc\n"},
        {"soon", "At:\tsoon\n"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        assert_line(json_pack("{s:s}", "At", cases[i].stored), SHEET_MOMENT, cases[i].printed);
}
END_TEST

START_TEST(a_line_without_anything_to_say_is_left_out)
{
    assert_line(json_object(), SHEET_MOMENT, "");
    assert_line(json_pack("{s:s}", "At", ""), SHEET_TEXT, "");
    assert_line(json_pack("{s:i}", "At", 0), SHEET_TEXT, "");
    assert_line(json_pack("{s:i}", "At", 0), SHEET_VALUE, "At:\t0\n");
}
END_TEST

UNIT_MAIN("cli/sheet", a_moment_is_printed_as_go_prints_it_without_noughts_at_its_end,
          a_line_without_anything_to_say_is_left_out)
