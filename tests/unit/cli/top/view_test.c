/* view_test.c - the screen of `swarm top`. */
#include "cli/top/view.h"

#include <string.h>

#include "cli/terminal/terminal.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static json_t *rows_of(int n, const char *key, const char *name)
{
    json_t *rows = json_array();
    for (int i = 0; i < n; i++)
        json_array_append_new(rows,
                              json_pack("{s:o s:i s:i s:i}", key, json_sprintf("%s%d", name, i),
                                        "Tasks", 2, "NanoCPUs", 250000000, "MemoryBytes", 3 << 20));
    return rows;
}

static json_t *stats_of(int nodes, int services, const char *name)
{
    return json_pack("{s:o s:o s:[{s:s}] s:{s:i s:i s:i s:i}}", "Nodes",
                     rows_of(nodes, "Hostname", name), "Services", rows_of(services, "Name", name),
                     "Errors", "Message", "node h9 is down", "Counts", "Nodes", nodes, "Services",
                     services, "Tasks", 7, "Errors", 1);
}

START_TEST(it_fits_every_terminal_and_a_name_stays_text)
{
    CLEANUP(json_decrefp)
    json_t *stats =
        stats_of(40, 40, "a_very_long_name_of_a_service_\x1b[2J_\xe6\x97\xa5\xe6\x9c\xac");
    for (size_t rows = 1; rows < 30; rows += 4) {
        for (size_t columns = 1; columns < 130; columns += 13) {
            CLEANUP(freep) char *text = top_view(stats, "note", (struct top_size){rows, columns});
            size_t lines = 0;
            ck_assert_ptr_null(strchr(text, '\x1b'));
            for (const char *line = text; *line != '\0'; line = strchr(line, '\n') + 1, lines++)
                ck_assert_uint_le(terminal_width(line, strcspn(line, "\n")), columns);
            ck_assert_uint_le(lines, rows);
        }
    }
}
END_TEST

START_TEST(services_get_the_rows_that_the_nodes_leave)
{
    CLEANUP(json_decrefp) json_t *stats = stats_of(1, 40, "x");
    CLEANUP(freep) char *text = top_view(stats, NULL, (struct top_size){11, 70});
    ck_assert_str_eq(text, "7 tasks of 40 services on 1 node: CPU 0.0%, memory 0B\n"
                           "not counted: node h9 is down\n"
                           "\n"
                           "NODE      TASKS     CPU %     MEMORY    HOST CPU   HOST MEM\n"
                           "x0        2         25.0%     3MiB      -          -\n"
                           "\n"
                           "SERVICE   TASKS     CPU %     MEMORY\n"
                           "x0        2         25.0%     3MiB\n"
                           "x1        2         25.0%     3MiB\n"
                           "x2        2         25.0%     3MiB\n"
                           "and 37 more\n");
    CLEANUP(freep) char *plain = top_view(stats, NULL, (struct top_size){0});
    ck_assert_ptr_nonnull(strstr(plain, "\nx39 "));
}
END_TEST

START_TEST(many_nodes_leave_half_of_the_rows_to_the_services)
{
    CLEANUP(json_decrefp) json_t *stats = stats_of(40, 4, "x");
    CLEANUP(freep) char *text = top_view(stats, NULL, (struct top_size){12, 70});
    ck_assert_ptr_nonnull(strstr(text, "and 38 more\n\nSERVICE"));
    ck_assert_ptr_nonnull(strstr(text, "and 2 more\n"));
}
END_TEST

UNIT_MAIN("cli/top/view", it_fits_every_terminal_and_a_name_stays_text,
          services_get_the_rows_that_the_nodes_leave,
          many_nodes_leave_half_of_the_rows_to_the_services)
