/* membership_test.c - tests manager/raft/membership.c */
#include "manager/raft/membership.h"

#include <stdio.h>
#include <string.h>

#include "common/mem.h"
#include "tests/lib/unit.h"

static struct member members[8];
static size_t n_members;

/* "1:voter 2:standby,down 3:absent 4:voter,unwanted": id, role, then what is not as usual. */
static void given(const char *text)
{
    static const char *const roles[] = {"standby", "voter", "spare", "absent"};
    CLEANUP(freep) char *copy = xstrdup(text);
    n_members = 0;
    for (char *save, *w = strtok_r(copy, " ", &save); w != NULL; w = strtok_r(NULL, " ", &save)) {
        struct member *m = &members[n_members++];
        *m = (struct member){.wanted = strstr(w, "unwanted") == NULL,
                             .healthy = strstr(w, "down") == NULL,
                             .caught_up = strstr(w, "behind") == NULL};
        m->raft_id = strtoull(w, NULL, 10);
        m->since_ns = (int64_t)m->raft_id;
        for (size_t r = 0; r < ARRAY_SIZE(roles); r++)
            if (strstr(w, roles[r]) != NULL)
                m->role = (enum member_role)r;
    }
}

static void then_step(const char *expected)
{
    static const char *const acts[] = {"nothing", "add",    "standby", "voter",
                                       "spare",   "remove", "transfer"};
    struct member_step s = member_next(members, n_members, 1);
    char text[64];
    snprintf(text, sizeof(text), s.act == MEMBER_NOTHING ? "%s" : "%s %d", acts[s.act],
             (int)s.raft_id);
    ck_assert_str_eq(text, expected);
}

/* Carries steps out until nothing is left to do; the roles that come out. */
static void then_settles_as(const char *expected)
{
    for (int i = 0; i < 50; i++) {
        struct member_step s = member_next(members, n_members, 1);
        if (s.act == MEMBER_NOTHING)
            break;
        ck_assert_int_ne(s.act, MEMBER_TRANSFER);
        for (size_t k = 0; k < n_members; k++)
            if (members[k].raft_id == s.raft_id)
                members[k].role = s.act == MEMBER_ADD          ? MEMBER_SPARE
                                  : s.act == MEMBER_TO_SPARE   ? MEMBER_SPARE
                                  : s.act == MEMBER_TO_STANDBY ? MEMBER_STANDBY
                                  : s.act == MEMBER_TO_VOTER   ? MEMBER_VOTER
                                                               : MEMBER_ABSENT;
    }
    char text[16] = "";
    for (size_t k = 0; k < n_members; k++)
        text[k] = "sv.-"[members[k].role];
    ck_assert_str_eq(text, expected);
}

START_TEST(a_lone_manager_is_left_alone)
{
    given("1:voter");
    then_step("nothing");
}
END_TEST

START_TEST(a_second_manager_stays_standby)
{
    given("1:voter 2:absent");
    then_step("add 2");
    then_settles_as("vs");
}
END_TEST

START_TEST(a_third_makes_three_voters_but_only_when_both_are_ready)
{
    given("1:voter 2:standby 3:standby,behind");
    then_step("nothing");
    given("1:voter 2:standby 3:standby");
    then_step("voter 2");
    then_settles_as("vvv");
}
END_TEST

START_TEST(four_managers_have_three_voters_and_five_have_five)
{
    given("1:voter 2:voter 3:voter 4:absent");
    then_settles_as("vvvs");
    given("1:voter 2:voter 3:voter 4:standby 5:absent");
    then_settles_as("vvvvv");
}
END_TEST

START_TEST(a_demoted_voter_leaves_and_the_rest_becomes_odd_again)
{
    given("1:voter 2:voter 3:voter,unwanted");
    then_step("remove 3");
    then_settles_as("vs-");
}
END_TEST

START_TEST(a_voter_does_not_leave_when_that_costs_the_quorum)
{
    given("1:voter 2:voter,down 3:voter,unwanted");
    then_step("nothing");
    ck_assert_str_eq(member_next(members, n_members, 1).why,
                     "the remaining voters have no healthy quorum");
    given("1:voter 2:voter 3:voter,unwanted,down");
    then_step("remove 3");
}
END_TEST

START_TEST(who_votes_alone_may_leave_when_a_standby_is_ready)
{
    given("1:voter 2:standby");
    ck_assert(member_may_leave(members, n_members, 1));
    ck_assert(member_may_leave(members, n_members, 2));
    given("1:voter 2:standby,behind 3:standby,down");
    ck_assert(!member_may_leave(members, n_members, 1));
}
END_TEST

START_TEST(a_ready_standby_replaces_a_voter_that_the_quorum_needs)
{
    given("1:voter 2:voter,down 3:voter 4:standby,behind");
    ck_assert(!member_may_leave(members, n_members, 3));
    given("1:voter 2:voter,down 3:voter 4:standby");
    ck_assert(member_may_leave(members, n_members, 3));
    given("1:voter 2:voter,down 3:voter,unwanted 4:standby");
    ck_assert_int_eq(member_next(members, n_members, 1).act, MEMBER_TO_VOTER);
    given("1:voter 2:voter,down 3:voter,unwanted 4:voter");
    then_step("remove 3");
    ck_assert(!member_may_leave(members, n_members, 4));
    given("1:voter 2:voter,down 3:voter,unwanted 4:standby"); /* it replaces only one */
    ck_assert(!member_may_leave(members, n_members, 1));
    ck_assert(!member_may_leave(members, n_members, 4));
}
END_TEST

START_TEST(a_leader_that_is_demoted_hands_over_first)
{
    given("1:voter,unwanted 2:voter,behind 3:voter");
    then_step("transfer 3");
}
END_TEST

START_TEST(the_last_manager_cannot_leave)
{
    given("1:voter,unwanted");
    then_step("nothing");
}
END_TEST

START_TEST(an_unreachable_newcomer_is_not_added)
{
    given("1:voter 2:absent,down");
    then_step("nothing");
}
END_TEST

START_TEST(a_standby_takes_the_place_of_a_voter_that_was_removed)
{
    given("1:voter 2:voter 3:voter,unwanted 4:standby");
    then_settles_as("vv-v");
}
END_TEST

START_TEST(of_an_even_number_the_unhealthy_steps_back)
{
    given("1:voter 2:voter 3:voter,down 4:voter");
    then_step("spare 3");
    given("1:voter 2:voter,down 3:voter,down 4:voter,down");
    then_step("nothing");
}
END_TEST

START_TEST(who_steps_back_goes_through_spare_to_standby)
{
    given("1:voter 2:voter");
    then_step("spare 2");
    given("1:voter 2:spare");
    then_step("standby 2");
    given("1:voter 2:standby");
    then_step("nothing");
}
END_TEST

START_TEST(a_demoted_manager_that_votes_alone_is_replaced_before_it_leaves)
{
    given("1:voter,unwanted 2:standby 3:standby");
    then_step("voter 2");
    given("1:voter,unwanted 2:voter 3:standby");
    then_step("transfer 2");
    given("1:voter,unwanted 2:standby,behind");
    then_step("nothing");
}
END_TEST

START_TEST(a_dead_voter_does_not_keep_a_demoted_one_when_a_standby_is_ready)
{
    given("1:voter 2:voter,down 3:voter,unwanted 4:standby");
    then_step("voter 4");
    given("1:voter 2:voter,down 3:voter,unwanted 4:voter");
    then_step("remove 3");
}
END_TEST

static enum member_role first_role_of(size_t i)
{
    const struct member_step next = member_next(members, n_members, 1);
    return member_first_role(&members[i], &next);
}

START_TEST(a_new_manager_is_announced_when_it_takes_the_log_and_all_who_can_vote_do)
{
    given("1:voter 2:standby,down");
    ck_assert_int_eq(first_role_of(1), MEMBER_SPARE);
    given("1:voter 2:standby,behind");
    ck_assert_int_eq(first_role_of(1), MEMBER_SPARE);
    given("1:voter 2:standby");
    ck_assert_int_eq(first_role_of(1), MEMBER_STANDBY);
    given("1:voter 2:standby 3:standby");
    ck_assert_int_eq(first_role_of(2), MEMBER_SPARE);
    given("1:voter 2:voter 3:standby");
    ck_assert_int_eq(first_role_of(1), MEMBER_SPARE);
    given("1:voter 2:voter 3:voter");
    ck_assert_int_eq(first_role_of(2), MEMBER_VOTER);
    given("1:voter 2:standby,down 3:standby");
    ck_assert_int_eq(first_role_of(2), MEMBER_STANDBY);
}
END_TEST

UNIT_MAIN("manager/raft/membership",
          a_new_manager_is_announced_when_it_takes_the_log_and_all_who_can_vote_do,
          a_lone_manager_is_left_alone, a_second_manager_stays_standby,
          a_third_makes_three_voters_but_only_when_both_are_ready,
          four_managers_have_three_voters_and_five_have_five,
          a_demoted_voter_leaves_and_the_rest_becomes_odd_again,
          a_voter_does_not_leave_when_that_costs_the_quorum,
          who_votes_alone_may_leave_when_a_standby_is_ready,
          a_ready_standby_replaces_a_voter_that_the_quorum_needs,
          a_leader_that_is_demoted_hands_over_first, the_last_manager_cannot_leave,
          an_unreachable_newcomer_is_not_added,
          a_standby_takes_the_place_of_a_voter_that_was_removed,
          who_steps_back_goes_through_spare_to_standby,
          a_demoted_manager_that_votes_alone_is_replaced_before_it_leaves,
          a_dead_voter_does_not_keep_a_demoted_one_when_a_standby_is_ready,
          of_an_even_number_the_unhealthy_steps_back)
