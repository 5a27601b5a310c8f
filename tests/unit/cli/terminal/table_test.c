/* table_test.c - a table fits a terminal of any width, and gives up the least that it can. */
#include "cli/terminal/table.h"

#include <string.h>

#include "cli/terminal/terminal.h"
#include "common/mem.h"
#include "common/utf8.h"
#include "tests/lib/unit.h"

#define NODES                                                                                      \
    "ID\tHOSTNAME\tSTATUS\tAVAILABILITY\tMANAGER STATUS\tENGINE VERSION\n"                         \
    "abcdefghijklmnopqrstuvwxy *\th1\tReady\tActive\tLeader\t0.2.0\n"                              \
    "0123456789012345678901234\th2\tReady\tActive\t\t0.2.0\n"
#define TASKS                                                                                      \
    "ID\tNAME\tIMAGE\tNODE\tDESIRED STATE\tCURRENT STATE\tERROR\tPORTS\n"                          \
    "abcdefghijkl\tshop_web.1\tregistry.example.com/shop/web:1.2.3\t東京のノード\tRunning\t" \
    "Running about a minute ago\t\t\n"
#define REASONS "NODE\tONE MORE TASK\nh1\tno: needs 4.00 CPUs, 0.50 are free; the node is drained\n"

static void then_fitted(const char *text, size_t columns, const char *expected)
{
    CLEANUP(freep) char *fitted = table_fit(text, columns);
    ck_assert_str_eq(fitted, expected);
}

START_TEST(width_counts_terminal_columns)
{
    ck_assert_uint_eq(terminal_width("aµ", strlen("aµ")), 2);
    ck_assert_uint_eq(terminal_width("東京🚀", strlen("東京🚀")), 6);
    ck_assert_uint_eq(terminal_width("e\xcc\x81", 3), 1); /* a combining accent */
    ck_assert_uint_eq(terminal_fitting_bytes("東京", 3), strlen("東"));
}
END_TEST

START_TEST(with_room_the_layout_is_dockers_and_wide_characters_line_up)
{
    then_fitted("ID\tNAME\tX\n1\t東京のノード\ty\n2\tab\t\n", 80,
                "ID        NAME           X\n"
                "1         東京のノード   y\n"
                "2         ab\n");
}
END_TEST

START_TEST(ids_are_shortened_before_anything_is_lost)
{
    then_fitted(NODES, 80,
                "ID              HOSTNAME  STATUS  AVAILABILITY  MANAGER STATUS  ENGINE VERSION\n"
                "abcdefghijkl *  h1        Ready   Active        Leader          0.2.0\n"
                "012345678901    h2        Ready   Active                        0.2.0\n");
}
END_TEST

START_TEST(a_name_stays_whole_and_an_image_keeps_its_tag)
{
    CLEANUP(freep) char *fitted = table_fit(TASKS, 80);

    ck_assert_ptr_nonnull(strstr(fitted, "abcdefghijkl  shop_web.1  regis"));
    ck_assert_ptr_nonnull(strstr(fitted, ":1.2.3  東京のノード  Running   Running a"));
    ck_assert_ptr_null(strstr(fitted, "PORTS"));
}
END_TEST

START_TEST(minor_columns_go_before_the_others_become_unreadable)
{
    then_fitted("CONTAINER ID\tIMAGE\tCOMMAND\tCREATED\tSTATUS\tNAMES\n"
                "abcdefghijkl\tbb:1\t\"httpd -f\"\t5 seconds ago\tUp 5 "
                "seconds\tweb.1.abcdefghijklmnopqrstuvwxy\n",
                70,
                "CONTAINER ID  IMAGE  STATUS        NAMES\n"
                "abcdefghijkl  bb:1   Up 5 seconds  web.1.abcdefghijklmnopqrstuvwxy\n");
}
END_TEST

START_TEST(a_sentence_is_wrapped_not_cut)
{
    then_fitted(REASONS, 40,
                "NODE  ONE MORE TASK\n"
                "h1    no: needs 4.00 CPUs, 0.50 are\n"
                "      free; the node is drained\n");
}
END_TEST

START_TEST(a_narrow_terminal_gets_a_block_for_each_row)
{
    then_fitted("ID\tNAME\tSTATUS\tERROR\nabcdefghijkl\tweb\tReady\t\nmnopqrstuvwx\tdb\tDown\tx\n",
                20,
                "ID: abcdefghijkl\nNAME: web\nSTATUS: Ready\n\n"
                "ID: mnopqrstuvwx\nNAME: db\nSTATUS: Down\nERROR: x\n");
}
END_TEST

START_TEST(no_line_is_too_wide_at_any_width)
{
    static const char *const tables[] = {NODES, TASKS, REASONS, "A\tB\n",
                                         "A\tB\nshort\nmore\tcells\tthan headers"};
    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        for (size_t columns = 2; columns < 160; columns++) {
            CLEANUP(freep) char *fitted = table_fit(tables[i], columns);
            ck_assert(utf8_is_whole(fitted));
            for (const char *line = fitted; *line != '\0'; line += strcspn(line, "\n") + 1)
                ck_assert_msg(terminal_width(line, strcspn(line, "\n")) <= columns, "%zu:\n%s",
                              columns, fitted);
        }
    }
}
END_TEST

UNIT_MAIN("cli/table", width_counts_terminal_columns,
          with_room_the_layout_is_dockers_and_wide_characters_line_up,
          ids_are_shortened_before_anything_is_lost, a_name_stays_whole_and_an_image_keeps_its_tag,
          minor_columns_go_before_the_others_become_unreadable, a_sentence_is_wrapped_not_cut,
          a_narrow_terminal_gets_a_block_for_each_row, no_line_is_too_wide_at_any_width)
