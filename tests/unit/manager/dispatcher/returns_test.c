/* returns_test.c - tests manager/dispatcher's returns.c and node_reports.c: nodes that are on their
 * way back are waited for, and dead ones are found. */
#include "manager/dispatcher/returns.h"

#include "common/net/throttle.h"
#include "tests/lib/log_count.h"
#include "tests/unit/manager/dispatcher/fleet.h"

#define NODES 500
#define ALIVE 400

/* Twenty a second, which takes far longer than any timeout. The others are dead. */
static void then_slow_returns_are_waited_for(void)
{
    for (size_t back = 0; back < ALIVE;) {
        pass_fleet_ms(500, back);
        ck_assert_uint_eq(nodes_in(NODE__STATE__READY), NODES);
        for (int i = 0; i < 10; i++)
            say_session(&fleet[back++]);
    }
    pass_fleet_ms(RETURNS_NEXT_MS + 2000, ALIVE);
    ck_assert_uint_eq(nodes_in(NODE__STATE__READY), ALIVE);
    ck_assert_uint_eq(nodes_in(NODE__STATE__DOWN), NODES - ALIVE);
}

static void begin_attached(size_t nodes)
{
    begin_fleet(nodes);
    attach_fleet();
    pass_fleet_ms(RETURNS_NEXT_MS + 1000, nodes);
}

static void cut(size_t from, size_t to)
{
    for (size_t i = from; i < to; i++)
        dispatcher_on_closed(d, &fleet[i], fleet[i].node);
}

START_TEST(a_new_leader_waits_while_nodes_keep_returning)
{
    begin_fleet(NODES);
    then_slow_returns_are_waited_for();
    end_fleet();
}
END_TEST

START_TEST(so_does_one_whose_connections_were_all_cut)
{
    begin_attached(NODES);
    cut(0, NODES);
    then_slow_returns_are_waited_for();
    end_fleet();
}
END_TEST

START_TEST(a_node_that_dies_alone_is_down_as_soon_as_ever_while_another_flaps)
{
    begin_attached(NODES);
    cut(NODES - 1, NODES);
    for (int i = 0; i < 16; i++) {
        cut(0, 1);
        say_session(&fleet[0]);
        pass_fleet_ms(500, NODES - 1);
    }
    ck_assert_uint_eq(nodes_in(NODE__STATE__DOWN), 1);
    end_fleet();
}
END_TEST

START_TEST(returns_that_never_end_do_not_hide_a_dead_node)
{
    size_t nodes = 200;
    begin_attached(nodes);
    uint64_t waited_ms = 0;
    for (; nodes_in(NODE__STATE__DOWN) == 0 && waited_ms < 60000; waited_ms += 500) {
        cut(0, nodes / 2);
        for (size_t i = 0; i < nodes / 2; i++)
            say_session(&fleet[i]);
        pass_fleet_ms(500, nodes - 1);
    }
    uint64_t limit_ms = (nodes - RETURNS_SMALL_SWARM) * RETURNS_NODE_MS;
    ck_assert_uint_ge(waited_ms, limit_ms);
    ck_assert_uint_le(waited_ms, limit_ms + 6500);
    end_fleet();
}
END_TEST

START_TEST(a_fifth_of_the_nodes_is_lost_in_few_changes_and_few_log_lines)
{
    size_t nodes = 5000, alive = 4000;
    begin_attached(nodes);
    for (size_t i = alive; i < nodes; i++) { /* their last heartbeats, over a period */
        say_heartbeat(&fleet[i]);
        given_wait(g, 3);
    }
    size_t proposed = loopback_proposed(g->loopback);
    log_count_begin();
    pass_fleet_ms(14500, alive);
    ck_assert_uint_le(log_count_end(), 2 * THROTTLE_LINES);
    ck_assert_uint_eq(nodes_in(NODE__STATE__DOWN), nodes - alive);
    ck_assert_uint_eq(nodes_in(NODE__STATE__READY), alive);
    ck_assert_uint_lt(loopback_proposed(g->loopback) - proposed, 130); /* for 2,000 reports */
    end_fleet();
}
END_TEST

UNIT_MAIN("manager/dispatcher/returns", a_new_leader_waits_while_nodes_keep_returning,
          so_does_one_whose_connections_were_all_cut,
          a_node_that_dies_alone_is_down_as_soon_as_ever_while_another_flaps,
          returns_that_never_end_do_not_hide_a_dead_node,
          a_fifth_of_the_nodes_is_lost_in_few_changes_and_few_log_lines)
