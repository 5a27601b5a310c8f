/* journal_test.c - lines on disk: bounded, found again, also behind a torn one. */
#include "agent/api/journal.h"

#include <fcntl.h>

#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static char dir[] = "/tmp/journal_test.XXXXXX";
static const struct journal j = {.dir = dir, .name = "a", .file_bytes = 30, .files = 3};
static struct err e;

static void append(const char *text)
{
    ck_assert_msg(journal_append(&j, text, strlen(text), &e) == 0, "%s", e.msg);
}

static bool is_multiple(void *arg, const json_t *entry)
{
    return json_integer_value(json_object_get(entry, "n")) % *(int *)arg == 0;
}

static void then_found(int of, size_t max, const char *numbers)
{
    CLEANUP(json_decrefp) json_t *found = json_array();
    CLEANUP(buf_done) struct buf b = {0};
    ck_assert_int_eq(journal_search(&j, is_multiple, &of, max, found, &e), 0);
    for (size_t i = 0; i < json_array_size(found); i++)
        buf_addf(&b, "%d ",
                 (int)json_integer_value(json_object_get(json_array_get(found, i), "n")));
    ck_assert_str_eq(buf_str(&b), numbers);
}

START_TEST(the_oldest_lines_go_and_the_newest_are_found_first)
{
    ck_assert_ptr_nonnull(mkdtemp(dir));
    then_found(1, 100, "");
    for (int n = 10; n < 30; n++) { /* three fit a file */
        CLEANUP(freep) char *line = xasprintf("{\"n\":%d}\n", n);
        append(line);
    }
    then_found(1, 100, "29 28 27 26 25 24 23 22 ");
    then_found(2, 3, "28 26 24 ");
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, dir, &e), 0);
}
END_TEST

START_TEST(half_a_line_costs_no_other)
{
    ck_assert_ptr_nonnull(mkdtemp(dir));
    append("{\"n\":1}\n{\"n\":");
    append("{\"n\":3}\n");
    then_found(1, 100, "3 1 ");
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, dir, &e), 0);
}
END_TEST

UNIT_MAIN("agent/api/journal", the_oldest_lines_go_and_the_newest_are_found_first,
          half_a_line_costs_no_other)
