/* networks_test.c - tests manager/allocator/networks.c and waiting.c, through the allocator. */
#include "tests/unit/manager/allocator/on_networks.h"

START_TEST(tasks_and_their_service_have_an_address_on_each_network)
{
    struct given *g = given_new();
    struct id front = given_network(g, "front", "10.0.1.0/24");
    struct id back = given_network(g, "back", "10.0.2.0/24");
    struct allocator *a = allocator_new(g->loop, g->store);
    given_service_of(g, on(on(given_spec("web", 2), front), back));
    given_tasks(g, "web", 2);
    given_wait(g, 50);
    then_tasks(g, "web.1 pending -\nweb.2 pending -\n");
    ck_assert_uint_eq(the_service(g, "web")->o->n_vips, 2);
    size_t n;
    const uint32_t *addresses = task_addresses(task_in(g, "web", TASK_STATE__PENDING), &n);
    ck_assert_uint_eq(n, 2);
    ck_assert_uint_ne(addresses[0], 0);
    then_nothing_is_owned_twice(g);
    then_used(a, front, 3, 253);
    then_used(a, back, 3, 253);
    allocator_free(a);
    given_free(g);
}
END_TEST

START_TEST(a_full_network_says_so_and_goes_on_by_itself)
{
    struct given *g = given_new();
    struct id web = given_network(g, "web", "10.0.1.0/29");
    struct allocator *a = allocator_new(g->loop, g->store);
    given_service_of(g, on(given_spec("web", 7), web));
    given_tasks(g, "web", 7);
    given_wait(g, 50);
    then_in_state(g, "web", TASK_STATE__PENDING, 4); /* and the service's own is the fifth */
    then_in_state(g, "web", TASK_STATE__NEW, 3);
    const char *error = task_in(g, "web", TASK_STATE__NEW)->error;
    const char *words = "network web is full: 5 of 5 addresses are in use; add a subnet";
    ck_assert_msg(strncmp(error, words, strlen(words)) == 0, "%s", error);

    end_task(g, task_in(g, "web", TASK_STATE__PENDING)->id);
    given_wait(g, 50);
    then_in_state(g, "web", TASK_STATE__NEW, 2);
    ck_assert_str_eq(task_in(g, "web", TASK_STATE__PENDING)->error, "");

    Change *c = given_change(g); /* gone without having ended */
    change_remove_task(c, task_in(g, "web", TASK_STATE__PENDING)->id);
    given_update(g, c);
    given_wait(g, 50);
    then_in_state(g, "web", TASK_STATE__NEW, 1);

    extend(g, "web", 0x0a000900, 24);
    given_wait(g, 50);
    then_in_state(g, "web", TASK_STATE__NEW, 0);
    then_nothing_is_owned_twice(g);
    then_used(a, web, 6, 5 + 253);
    allocator_free(a);
    given_free(g);
}
END_TEST

START_TEST(who_waits_in_vain_does_not_hold_up_others)
{
    struct given *g = given_new();
    struct id small = given_network(g, "small", "10.0.1.0/30"); /* one address */
    struct id full = given_network(g, "full", "10.0.2.0/30");
    struct allocator *a = allocator_new(g->loop, g->store);
    given_service_of(g, without_vip(on(given_spec("first", 1), full)));
    given_service_of(g, without_vip(on(given_spec("holds", 1), small)));
    given_tasks(g, "first", 1);
    given_tasks(g, "holds", 1);
    given_wait(g, 50);
    given_service_of(g, without_vip(on(on(given_spec("both", 1), small), full)));
    given_tasks(g, "both", 1);
    given_wait(g, 50);
    given_service_of(g, without_vip(on(given_spec("one", 1), small)));
    given_tasks(g, "one", 1);
    given_wait(g, 50);
    end_task(g, task_in(g, "holds", TASK_STATE__PENDING)->id);
    given_wait(g, 50);
    then_tasks(g, "both.1 new -\nfirst.1 pending -\nholds.1 shutdown -\none.1 pending -\n");
    allocator_free(a);
    given_free(g);
}
END_TEST

START_TEST(room_for_a_task_whose_service_is_not_ready_goes_to_the_next)
{
    struct given *g = given_new();
    struct id one = given_network(g, "one", "10.0.1.0/30"); /* one address */
    struct id full = given_network(g, "full", "10.0.2.0/30");
    struct allocator *a = allocator_new(g->loop, g->store);
    given_service_of(g, on(given_spec("fills", 0), full)); /* its VIP is the address */
    static const char *const names[] = {"holds", "first", "next"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        given_service_of(g, without_vip(on(given_spec(names[i], 1), one)));
        given_tasks(g, names[i], 1);
        given_wait(g, 50);
    }
    given_update_service(g, on(given_spec("first", 1), full)); /* and has to wait for that */
    given_wait(g, 50);
    size_t before = loopback_proposed(g->loopback);
    end_task(g, task_in(g, "holds", TASK_STATE__PENDING)->id);
    given_wait(g, 50);
    then_tasks(g, "first.1 new -\nholds.1 shutdown -\nnext.1 pending -\n");
    given_wait(g, 10000);
    ck_assert_uint_lt(loopback_proposed(g->loopback), before + 5);
    allocator_free(a);
    given_free(g);
}
END_TEST

START_TEST(who_is_not_wanted_any_more_does_not_hold_up_others)
{
    struct given *g = given_new();
    struct id web = given_network(g, "web", "10.0.1.0/30"); /* one address */
    struct allocator *a = allocator_new(g->loop, g->store);
    given_service_of(g, without_vip(on(given_spec("web", 3), web)));
    given_tasks(g, "web", 3);
    given_wait(g, 50);
    then_tasks(g, "web.1 pending -\nweb.2 new -\nweb.3 new -\n");
    given_desired(g, task_in(g, "web", TASK_STATE__NEW)->id, TASK_STATE__SHUTDOWN);
    end_task(g, task_in(g, "web", TASK_STATE__PENDING)->id);
    given_wait(g, 50);
    then_tasks(g, "web.1 shutdown -\nweb.2 new - -> shutdown\nweb.3 pending -\n");
    allocator_free(a);
    given_free(g);
}
END_TEST

/* A task that shall never be told that it has to wait. */
struct lucky {
    struct store_watcher watcher;
    struct given *g;
    struct id id;
};

static void on_event(struct store_watcher *w, const struct store_event *e)
{
    const struct lucky *l = CONTAINER_OF(w, struct lucky, watcher);
    (void)e;
    const struct task *t = store_task(l->g->store, l->id);
    ck_assert_msg(t == NULL || t->error[0] == '\0', "%s", t->error);
}

START_TEST(who_waits_for_one_network_takes_nothing_of_another)
{
    struct given *g = given_new();
    struct id one = given_network(g, "one", "10.0.1.0/30"); /* one address */
    struct id full = given_network(g, "full", "10.0.2.0/30");
    struct allocator *a = allocator_new(g->loop, g->store);
    given_service_of(g, on(given_spec("holds", 0), full));
    given_service_of(g, without_vip(on(on(given_spec("both", 1), one), full)));
    given_service_of(g, without_vip(on(given_spec("lucky", 1), one)));
    given_wait(g, 50);
    given_tasks(g, "both", 1);
    struct lucky l = {.watcher.on_event = on_event, .g = g};
    store_watch(g->store, &l.watcher);
    l.id = given_task(g, "lucky", 1, TASK_STATE__NEW, NULL);
    given_wait(g, 50);
    then_tasks(g, "both.1 new -\nlucky.1 pending -\n");
    store_unwatch(g->store, &l.watcher);
    allocator_free(a);
    given_free(g);
}
END_TEST

/* ---------------------------------------------------------------- leaders come and go */

START_TEST(the_next_leader_gives_what_was_not_given_for_longest)
{
    struct given *g = given_new();
    struct id web = given_network(g, "web", "10.0.1.0/24");
    struct allocator *a = allocator_new(g->loop, g->store);
    given_service_of(g, without_vip(on(given_spec("web", 3), web)));
    given_tasks(g, "web", 3); /* 2, 3, 4 */
    given_wait(g, 50);
    while (the_service(g, "web")->tasks_in_state[TASK_STATE__PENDING] > 0)
        end_task(g, task_in(g, "web", TASK_STATE__PENDING)->id);
    allocator_free(a);
    a = allocator_new(g->loop, g->store);
    given_tasks(g, "web", 1);
    given_wait(g, 50);
    size_t n;
    ck_assert_uint_eq(task_addresses(task_in(g, "web", TASK_STATE__PENDING), &n)[0], 5);
    allocator_free(a);
    given_free(g);
}
END_TEST

START_TEST(what_a_change_did_not_give_is_free_again)
{
    struct given *g = given_new();
    struct id web = given_network(g, "web", "10.0.1.0/30");
    struct allocator *a = allocator_new(g->loop, g->store);
    given_service_of(g, without_vip(on(given_spec("web", 2), web)));
    given_tasks(g, "web", 1);
    loopback_fail(g->loopback, ERR_NOT_LEADER);
    given_wait(g, 50);
    loopback_fail(g->loopback, 0);
    given_wait(g, 1000);
    then_tasks(g, "web.1 pending -\n");
    then_used(a, web, 1, 1);
    allocator_free(a);
    given_free(g);
}
END_TEST

START_TEST(many_tasks_are_read_in_turns)
{
    struct given *g = given_new();
    struct id web = given_network(g, "web", "10.16.0.0/16");
    struct allocator *a = allocator_new(g->loop, g->store);
    given_service_of(g, on(given_spec("web", 0), web));
    Change *c = given_change(g);
    for (uint64_t i = 1; i <= 25000; i++) {
        struct new_task t = {.id = id_new(g->loop),
                             .service_id = the_service(g, "web")->id,
                             .slot = i,
                             .desired = TASK_STATE__RUNNING};
        change_create_task(c, &t);
    }
    given_update(g, c);
    given_wait(g, 100);
    then_in_state(g, "web", TASK_STATE__PENDING, 25000);
    allocator_free(a);
    a = allocator_new(g->loop, g->store);
    uint32_t used, usable;
    ck_assert(!allocator_network_use(a, web, &used, &usable));
    given_tasks(g, "web", 1);
    given_wait(g, 100);
    then_in_state(g, "web", TASK_STATE__NEW, 0);
    then_used(a, web, 25002, 65533);
    then_nothing_is_owned_twice(g);
    allocator_free(a);
    given_free(g);
}
END_TEST

UNIT_MAIN("manager/allocator/networks", tasks_and_their_service_have_an_address_on_each_network,
          a_full_network_says_so_and_goes_on_by_itself, who_waits_in_vain_does_not_hold_up_others,
          room_for_a_task_whose_service_is_not_ready_goes_to_the_next,
          who_is_not_wanted_any_more_does_not_hold_up_others,
          who_waits_for_one_network_takes_nothing_of_another,
          the_next_leader_gives_what_was_not_given_for_longest,
          what_a_change_did_not_give_is_free_again, many_tasks_are_read_in_turns)
