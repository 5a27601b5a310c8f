/* ticks_test.c - tests manager/raft/ticks.c */
#include "manager/raft/ticks.h"

#include "manager/raft/raft_node_internal.h"
#include "tests/lib/unit.h"

#define HEARTBEAT_MS 150
#define ELECTION_MS  500

static unsigned follower_delay(unsigned timeout_ms, raft_time heard, raft_time now)
{
    struct raft r = {
        .state = RAFT_FOLLOWER, .election_timeout = ELECTION_MS, .election_timer_start = heard};
    r.follower_state.randomized_election_timeout = timeout_ms;
    return ticks_delay_ms(&r, HEARTBEAT_MS, now);
}

START_TEST(a_leader_ticks_once_per_heartbeat)
{
    struct raft r = {.state = RAFT_LEADER, .election_timeout = ELECTION_MS};
    ck_assert_uint_eq(ticks_delay_ms(&r, HEARTBEAT_MS, 12345), HEARTBEAT_MS);
}
END_TEST

START_TEST(a_follower_ticks_when_its_own_time_out_ends)
{
    ck_assert_uint_eq(follower_delay(731, 1000, 1700), 31);
    ck_assert_uint_eq(follower_delay(702, 1000, 1700), 2);
}
END_TEST

START_TEST(a_follower_sleeps_no_longer_than_a_timeout_begun_meanwhile)
{
    /* it hears its leader at 1001, and might draw the shortest time out then */
    ck_assert_uint_eq(follower_delay(999, 1000, 1000), ELECTION_MS);
    ck_assert_uint_eq(follower_delay(999, 1000, 1500), 499);
}
END_TEST

START_TEST(a_candidate_has_a_time_out_of_its_own)
{
    struct raft r = {
        .state = RAFT_CANDIDATE, .election_timeout = ELECTION_MS, .election_timer_start = 1000};
    r.candidate_state.randomized_election_timeout = 600;
    ck_assert_uint_eq(ticks_delay_ms(&r, HEARTBEAT_MS, 1450), 150);
}
END_TEST

START_TEST(a_time_out_that_passed_without_effect_does_not_spin)
{
    ck_assert_uint_ge(follower_delay(600, 1000, 1600), 10);
    ck_assert_uint_ge(follower_delay(600, 1000, 9000), 10);
    ck_assert_uint_le(follower_delay(600, 1000, 9000), 100);
}
END_TEST

static raft_time loop_time(struct raft_io *io)
{
    return loop_now_ms(io->impl);
}

/* When libraft will check for a quorum, in ms from the start of a leader that sends a bulk entry
 * after 1 ms, as of `elapsed_ms`. The shim was not started, so no tick reaches libraft. */
static raft_time quorum_check_at(uint64_t elapsed_ms)
{
    struct loop *loop = loop_manual_new(1, 0);
    struct raft_io io = {.impl = loop, .time = loop_time};
    const raft_time start = loop_now_ms(loop);
    struct raft_node n = {.loop = loop,
                          .ops = &(struct raft_node_ops){0},
                          .heartbeat_ms = HEARTBEAT_MS,
                          .started = true,
                          .raft = {.io = &io,
                                   .state = RAFT_LEADER,
                                   .election_timeout = ELECTION_MS,
                                   .election_timer_start = start}};
    n.shim = raft_shim_new(&n.raft, &io, &(struct raft_shim_options){.owner_ticks = true});
    ticks_init(&n);
    ticks_look(&n);
    loop_manual_advance(loop, 1);
    n.bulk_sent_ms = loop_now_ms(loop);
    loop_manual_advance(loop, elapsed_ms - 1);
    ticks_done(&n);
    raft_shim_free(n.shim);
    loop_free(loop);
    return n.raft.election_timer_start + ELECTION_MS - start;
}

START_TEST(a_bulk_entry_puts_off_the_quorum_check_for_a_while_and_never_brings_it_forward)
{
    ck_assert_uint_eq(quorum_check_at(HEARTBEAT_MS), ELECTION_MS);
    ck_assert_uint_gt(quorum_check_at(900), 900);
    ck_assert_uint_le(quorum_check_at(1050), 1050); /* the first tick after two timeouts */
}
END_TEST

static unsigned round_trip_ms(void *arg)
{
    return *(unsigned *)arg;
}

START_TEST(the_election_timeout_follows_the_round_trip)
{
    static const struct {
        raft_id leader;
        unsigned round_trip_ms, for_ms, timeout_ms;
    } steps[] = {{0, 0, 1000, 500},     {1, 0, 1000, 1000},  {1, 150, 1000, 2200},
                 {1, 9000, 3000, 5000}, {1, 0, 60000, 1000}, {0, 150, 1000, 1700}};
    unsigned measured_ms = 0;
    struct loop *loop = loop_manual_new(1, 0);
    struct raft_io io = {.impl = loop, .time = loop_time};
    struct raft_node n = {
        .loop = loop,
        .ops = &(struct raft_node_ops){.round_trip_ms = round_trip_ms},
        .arg = &measured_ms,
        .election_timeout_ms = ELECTION_MS,
        .started = true,
        .raft = {.io = &io, .state = RAFT_FOLLOWER, .election_timeout = ELECTION_MS}};
    *ticks_drawn_timeout(&n.raft) = ELECTION_MS + 123;
    n.shim = raft_shim_new(&n.raft, &io, &(struct raft_shim_options){.owner_ticks = true});
    ticks_init(&n);
    ticks_look(&n);
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        n.raft.follower_state.current_leader.id = steps[i].leader;
        measured_ms = steps[i].round_trip_ms;
        loop_manual_advance(loop, steps[i].for_ms);
        ck_assert_uint_eq(n.raft.election_timeout, steps[i].timeout_ms);
        ck_assert_uint_eq(*ticks_drawn_timeout(&n.raft), steps[i].timeout_ms + 123);
    }
    ticks_done(&n);
    raft_shim_free(n.shim);
    loop_free(loop);
}
END_TEST

UNIT_MAIN("manager/raft/ticks", the_election_timeout_follows_the_round_trip,
          a_leader_ticks_once_per_heartbeat, a_follower_ticks_when_its_own_time_out_ends,
          a_follower_sleeps_no_longer_than_a_timeout_begun_meanwhile,
          a_candidate_has_a_time_out_of_its_own,
          a_time_out_that_passed_without_effect_does_not_spin,
          a_bulk_entry_puts_off_the_quorum_check_for_a_while_and_never_brings_it_forward)
