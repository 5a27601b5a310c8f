/* calls_test.c - tests manager/allocator/calls.c: calls that meet each other, and changes on their
 * way. */
#include "tests/unit/manager/allocator/callers.h"

static struct caller one, two, three;

START_TEST(of_two_who_ask_for_one_address_at_once_one_gets_it)
{
    begin();
    send_call(&one, "a", METHOD__ATTACH, request(1, 1, "front=10.0.1.9"));
    send_call(&two, "b", METHOD__ATTACH, request(2, 1, "front=10.0.1.9"));
    ck_assert_int_eq(answer_of(&one), 0);
    ck_assert_int_eq(answer_of(&two), ERR_EXISTS);
    end();
}
END_TEST

START_TEST(an_address_on_its_way_to_a_task_is_taken_and_so_is_one_on_its_way_to_a_container)
{
    begin();
    given_service_of(g, without_vip(on(given_spec("web", 1), front)));
    given_tasks(g, "web", 1);
    loopback_hold(g->loopback, true);
    loop_manual_advance(g->loop, 20);
    ck_assert_uint_eq(loopback_waiting(g->loopback), 1);
    send_call(&one, "a", METHOD__ATTACH, request(1, 1, "front=10.0.1.2"));
    loop_manual_advance(g->loop, 20);
    loopback_hold(g->loopback, false);
    ck_assert_int_eq(answer_of(&one), ERR_EXISTS);

    given_task(g, "web", 2, TASK_STATE__NEW, NULL);
    then_done(attach("a", 1, 1, "front=10.0.1.3"));
    given_wait(g, 20);
    then_in_state(g, "web", TASK_STATE__PENDING, 2);
    end();
}
END_TEST

START_TEST(calls_of_a_node_are_done_in_their_order_and_those_of_others_beside_them)
{
    struct caller other;
    begin();
    size_t before = loopback_proposed(g->loopback);
    send_call(&one, "a", METHOD__ATTACH, request(1, 1, "front=10.0.1.9"));
    send_call(&two, "a", METHOD__DETACH, request(1, 1, ""));
    send_call(&three, "a", METHOD__ATTACH, request(2, 1, "front=10.0.1.9"));
    send_call(&other, "b", METHOD__ATTACH, request(3, 1, "front"));
    ck_assert_int_eq(answer_of(&three), 0);
    ck_assert(one.rv == 0 && two.rv == 0 && other.rv == 0);
    ck_assert_ptr_null(task_of("a", 1));
    ck_assert_uint_eq(loopback_proposed(g->loopback) - before, 3);
    end();
}
END_TEST

START_TEST(a_network_that_goes_meanwhile_fails_its_call_and_no_other)
{
    begin();
    struct id back = given_open_network("back", "10.0.2.0/24");
    loopback_hold(g->loopback, true);
    store_update(g->store, removing(back), NULL, NULL);
    send_call(&one, "a", METHOD__ATTACH, request(1, 1, "back"));
    send_call(&two, "b", METHOD__ATTACH, request(2, 1, "front=10.0.1.9"));
    loop_manual_advance(g->loop, 20);
    ck_assert_uint_eq(loopback_waiting(g->loopback), 2);
    send_call(&three, "b", METHOD__DETACH, request(2, 1, ""));
    loopback_hold(g->loopback, false);
    ck_assert_int_eq(answer_of(&one), ERR_NOT_FOUND);
    ck_assert_str_eq(one.why, "network back not found");
    ck_assert_int_eq(answer_of(&two), 0);
    ck_assert_int_eq(answer_of(&three), 0);
    ck_assert_uint_eq(store_service_count(g->store), 0);
    end();
}
END_TEST

START_TEST(who_has_hung_up_is_not_answered_and_a_repeat_finds_what_was_done)
{
    begin();
    loopback_hold(g->loopback, true);
    send_call(&one, "a", METHOD__ATTACH, request(1, 1, "front=10.0.1.9"));
    loop_manual_advance(g->loop, 20);
    send_call(&one, "a", METHOD__ATTACH, request(2, 1, "front"));
    allocator_on_closed(allocator, &one);
    loopback_hold(g->loopback, false);
    then_done(attach("a", 1, 1, "front=10.0.1.9"));
    ck_assert_int_eq(answer_of(&one), NO_ANSWER);
    ck_assert_uint_eq(store_service_count(g->store), 1);
    end();
}
END_TEST

START_TEST(a_leader_that_ends_answers_nobody_and_the_next_knows_what_it_gave)
{
    begin();
    loopback_hold(g->loopback, true);
    send_call(&one, "a", METHOD__ATTACH, request(1, 1, "front=10.0.1.9"));
    loop_manual_advance(g->loop, 20);
    send_call(&two, "a", METHOD__ATTACH, request(2, 1, "front"));
    allocator_free(allocator);
    loopback_hold(g->loopback, false);
    given_settle(g);
    allocator = allocator_new(g->loop, g->store);
    then_refused(attach("b", 3, 1, "front=10.0.1.9"), ERR_EXISTS, "already in use");
    then_done(attach("a", 1, 1, "front=10.0.1.9"));
    ck_assert(one.rv == NO_ANSWER && two.rv == NO_ANSWER);
    end();
}
END_TEST

START_TEST(many_calls_do_not_hold_up_tasks)
{
    static struct caller callers[8];
    begin();
    given_service_of(g, without_vip(on(given_spec("web", 1), front)));
    given_tasks(g, "web", 1);
    for (unsigned i = 0; i < ARRAY_SIZE(callers); i++)
        send_call(&callers[i], "a", METHOD__ATTACH, request(i, 1, "front"));
    ck_assert_int_eq(answer_of(&callers[7]), 0);
    ck_assert_uint_lt(task_in(g, "web", TASK_STATE__PENDING)->version, task_of("a", 1)->version);
    end();
}
END_TEST

UNIT_MAIN("manager/allocator/calls", of_two_who_ask_for_one_address_at_once_one_gets_it,
          an_address_on_its_way_to_a_task_is_taken_and_so_is_one_on_its_way_to_a_container,
          calls_of_a_node_are_done_in_their_order_and_those_of_others_beside_them,
          a_network_that_goes_meanwhile_fails_its_call_and_no_other,
          who_has_hung_up_is_not_answered_and_a_repeat_finds_what_was_done,
          a_leader_that_ends_answers_nobody_and_the_next_knows_what_it_gave,
          many_calls_do_not_hold_up_tasks)
