/* backlog_test.c - tests agent/swarmd/network/overlay/ingress/backlog.c: when the list of flows is
 * read.
 */
#include "agent/swarmd/network/overlay/ingress/backlog.h"

#include <sys/socket.h>

#include "tests/lib/unit.h"

#define MANY (BACKLOG_FEW_FLOWS + 1)

static const struct ip tasks[] = {{.family = AF_INET, .b = {10, 0, 0, 5}},
                                  {.family = AF_INET, .b = {10, 0, 0, 6}}};

START_TEST(a_short_list_is_read_at_once)
{
    struct backlog b = {.n_flows = BACKLOG_FEW_FLOWS};
    backlog_add(&b, tasks, 1, false, 1000);
    ck_assert_uint_eq(backlog_wait_ms(&b, 1000), 0);
    backlog_clear(&b, 0);
}
END_TEST

START_TEST(a_long_one_when_no_more_tasks_end_but_not_for_ever)
{
    struct backlog b = {.n_flows = MANY};
    uint64_t now_ms = 1000;
    backlog_add(&b, tasks, 1, false, now_ms);
    ck_assert_uint_eq(backlog_wait_ms(&b, now_ms), BACKLOG_QUIET_MS);
    ck_assert_uint_eq(backlog_wait_ms(&b, now_ms + BACKLOG_QUIET_MS), 0);
    while (backlog_wait_ms(&b, now_ms) > 0 && now_ms < 10 * BACKLOG_WAIT_MS)
        backlog_add(&b, tasks, 1, false, now_ms += 100);
    ck_assert_uint_eq(now_ms, 1000 + BACKLOG_WAIT_MS);
    backlog_clear(&b, 0);
}
END_TEST

START_TEST(what_is_urgent_takes_the_others_along_once)
{
    struct backlog b = {.n_flows = MANY};
    backlog_add(&b, tasks, 1, true, 1000);
    backlog_add(&b, tasks + 1, 1, false, 1000);
    ck_assert_uint_eq(backlog_wait_ms(&b, 1000), 0);
    backlog_clear(&b, MANY);
    backlog_add(&b, tasks, 1, false, 1000);
    ck_assert_uint_gt(backlog_wait_ms(&b, 1000), 0);
    backlog_clear(&b, 0);
}
END_TEST

START_TEST(an_address_that_is_in_use_again_keeps_its_flows)
{
    struct backlog b = {.n_flows = MANY};
    backlog_add(&b, tasks, 2, false, 1000);
    backlog_remove(&b, tasks, 1);
    ck_assert_uint_eq(b.n, 1);
    ck_assert(ip_equal(b.gone[0], tasks[1]));
    backlog_clear(&b, 0);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/ingress/backlog", a_short_list_is_read_at_once,
          a_long_one_when_no_more_tasks_end_but_not_for_ever,
          what_is_urgent_takes_the_others_along_once,
          an_address_that_is_in_use_again_keeps_its_flows)
