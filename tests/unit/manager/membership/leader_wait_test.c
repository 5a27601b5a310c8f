/* leader_wait_test.c - tests manager/membership/leader_wait.c */
#include "manager/membership/leader_wait.h"

#include "common/loop.h"
#include "proto/node.pb-c.h"
#include "tests/lib/unit.h"

#define CONNS 1000

static struct loop *loop;
static struct leader_wait *w;
static const char *leader;
static uint64_t term, heard_ms;
static size_t answers;
static char conns[CONNS]; /* only their addresses matter */

static const char *leader_addr(void *arg)
{
    (void)arg;
    return leader;
}

static uint64_t current_term(void *arg)
{
    (void)arg;
    return term;
}

static uint64_t silent_ms(void *arg)
{
    (void)arg;
    return loop_now_ms(loop) - heard_ms;
}

static void answer(void *arg, struct rpc *conn, uint64_t call_id)
{
    (void)arg, (void)conn, (void)call_id;
    answers++;
}

static struct rpc *conn(size_t nth)
{
    return (void *)&conns[nth];
}

static void given_leader(const char *addr)
{
    static const struct leader_wait_ops ops = {leader_addr, current_term, silent_ms, answer};
    loop = loop_manual_new(1, 0);
    w = leader_wait_new(loop, &ops, NULL);
    leader = addr;
}

static void ask(size_t nth, uint32_t wait_ms, const char *unreachable_addr)
{
    WhoLeadsRequest q = WHO_LEADS_REQUEST__INIT;
    uint8_t p[64];
    q.wait_ms = wait_ms;
    q.unreachable_addr = (char *)unreachable_addr;
    leader_wait_on_call(w, conn(nth), 1, p, who_leads_request__pack(&q, p));
}

static void then_answers_after(uint64_t ms, size_t expected)
{
    loop_manual_advance(loop, ms);
    ck_assert_uint_eq(answers, expected);
}

static void done(void)
{
    leader_wait_free(w);
    loop_free(loop);
}

START_TEST(a_call_waits_through_the_dead_leader_and_the_election)
{
    given_leader("a:1");
    ask(0, 2000, "a:1");
    then_answers_after(700, 0);
    leader = "";
    then_answers_after(100, 0);
    leader = "b:1";
    then_answers_after(LEADER_WAIT_POLL_MS, 1);
    ck_assert_uint_eq(loop_next_due_ms(loop), UINT64_MAX);
    done();
}
END_TEST

START_TEST(a_leader_that_is_elected_again_is_named)
{
    given_leader("a:1");
    ask(0, 2000, "a:1");
    term++;
    then_answers_after(LEADER_WAIT_POLL_MS, 1);
    done();
}
END_TEST

START_TEST(older_agents_and_calls_with_a_leader_are_answered_at_once)
{
    given_leader("");
    leader_wait_on_call(w, conn(0), 1, NULL, 0);
    leader_wait_on_call(w, conn(1), 1, (const uint8_t *)"\xff", 1);
    leader = "b:1";
    ask(2, 2000, "a:1");
    leader = NULL;
    ask(3, 2000, "");
    ck_assert_uint_eq(answers, 4);
    done();
}
END_TEST

START_TEST(waiting_is_bounded_in_time_and_per_connection)
{
    given_leader("");
    ask(0, 1000, "");
    ask(0, 1000, "");
    ask(1, UINT32_MAX, "");
    ask(2, 1000, "");
    leader_wait_on_closed(w, conn(2));
    then_answers_after(990, 1);
    then_answers_after(10, 2);
    then_answers_after(LEADER_WAIT_MS_MAX - 1000, 3);
    done();
}
END_TEST

START_TEST(many_calls_are_answered_over_several_turns)
{
    given_leader("");
    for (size_t i = 0; i < CONNS; i++)
        ask(i, 2000, "");
    leader = NULL;
    for (size_t before = 0; loop_manual_turn(loop, LEADER_WAIT_POLL_MS); before = answers)
        ck_assert_uint_le(answers - before, LEADER_WAIT_TURN_ANSWERS);
    ck_assert_uint_eq(answers, CONNS);
    done();
}
END_TEST

START_TEST(a_leader_that_is_heard_after_the_call_is_named)
{
    given_leader("a:1");
    heard_ms = loop_now_ms(loop);
    ask(0, 2000, "a:1");
    then_answers_after(100, 0);
    heard_ms = loop_now_ms(loop);
    then_answers_after(LEADER_WAIT_POLL_MS, 1);
    done();
}
END_TEST

UNIT_MAIN("manager/membership/leader_wait", a_leader_that_is_heard_after_the_call_is_named,
          a_call_waits_through_the_dead_leader_and_the_election,
          a_leader_that_is_elected_again_is_named,
          older_agents_and_calls_with_a_leader_are_answered_at_once,
          waiting_is_bounded_in_time_and_per_connection, many_calls_are_answered_over_several_turns)
