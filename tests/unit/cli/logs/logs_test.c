/* logs_test.c - the lines of a service's log, taken apart; and columns, put together. */
#include "cli/logs/logs.h"

#include <string.h>

#include "cli/base/format.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define DETAILS "com.docker.swarm.node.id=n1,com.docker.swarm.task.id=t%2C1"

START_TEST(a_line_has_a_time_details_and_what_was_written)
{
    static const char line[] = "2026-11-23T20:41:46Z " DETAILS " a = b\n";
    struct log_line l = logs_split(line, strlen(line), 1);
    CLEANUP(freep) char *node = logs_detail(&l, "com.docker.swarm.node.id");
    CLEANUP(freep) char *task = logs_detail(&l, "com.docker.swarm.task.id");
    ck_assert_uint_eq(l.timestamp_len, 20);
    ck_assert_uint_eq(l.message_len, 6);
    ck_assert_mem_eq(l.message, "a = b\n", 6);
    ck_assert_str_eq(node, "n1");
    ck_assert_str_eq(task, "t,1");
    ck_assert_ptr_null(logs_detail(&l, "com.docker"));
}
END_TEST

START_TEST(a_line_without_details_is_passed_on_whole)
{
    struct log_line l = logs_split("plain words\n", 12, 0);
    ck_assert_ptr_null(l.timestamp);
    ck_assert_uint_eq(l.details_len, 0);
    ck_assert_uint_eq(l.message_len, 12);
    ck_assert_ptr_null(logs_detail(&l, "x"));
}
END_TEST

START_TEST(columns_are_as_wide_as_their_widest_cell)
{
    CLEANUP(freep) char *s = format_align("ID\tNAME\nabcdefghijkl\tµ\nx\ty\n");
    ck_assert_str_eq(s, "ID             NAME\n"
                        "abcdefghijkl   µ\n"
                        "x              y\n");
}
END_TEST

UNIT_MAIN("cli/logs", a_line_has_a_time_details_and_what_was_written,
          a_line_without_details_is_passed_on_whole, columns_are_as_wide_as_their_widest_cell)
