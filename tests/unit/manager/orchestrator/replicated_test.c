#include "tests/lib/unit.h"

#include "manager/orchestrator/work/ranking.h"
#include "tests/unit/manager/orchestrator/leading.h"

START_TEST(a_new_service_gets_its_replicas_and_they_are_spread)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_node(g, "b");
    given_service(g, "web", 2);
    struct leader l = leader_of(g);
    given_wait(g, 50);
    const struct task *one = store_task(g->store, task_in(g, "web", 1));
    const struct task *two = store_task(g->store, task_in(g, "web", 2));
    ck_assert_int_eq(one->state, TASK_STATE__ASSIGNED);
    ck_assert_int_eq(two->state, TASK_STATE__ASSIGNED);
    ck_assert(!id_equal(one->node_id, two->node_id));
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_killed_task_is_replaced_within_a_second)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service(g, "web", 1);
    struct leader l = leader_of(g);
    given_wait(g, 50);
    agents_work(g);
    then_tasks(g, "web.1 running a\n");
    given_report(g, task_in(g, "web", 1), TASK_STATE__FAILED);
    given_wait(g, 50);
    then_tasks(g, "web.1 failed a -> shutdown\n"
                  "web.1 assigned a\n");
    ck_assert_int_eq(store_task(g->store, task_in(g, "web", 1))->not_before_ns, 0);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(tasks_of_a_node_that_is_down_run_elsewhere_and_do_not_come_back_double)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service(g, "web", 2);
    struct leader l = leader_of(g);
    given_wait(g, 50);
    agents_work(g);
    given_node(g, "b");
    given_node_state(g, "a", NODE__STATE__DOWN);
    given_wait(g, 50);
    agents_work(g);
    then_tasks(g, "web.1 running a -> shutdown\n"
                  "web.1 running b\n"
                  "web.2 running a -> shutdown\n"
                  "web.2 running b\n");
    given_node_state(g, "a", NODE__STATE__READY);
    agents_work(g);
    then_tasks(g, "web.1 shutdown a -> shutdown\n"
                  "web.1 running b\n"
                  "web.2 shutdown a -> shutdown\n"
                  "web.2 running b\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_task_that_is_assigned_to_a_node_just_after_it_went_down_is_replaced)
{
    struct given *g = given_new();
    struct id a = given_node(g, "a");
    given_node_state(g, "a", NODE__STATE__DOWN);
    given_service(g, "web", 1);
    struct leader l = leader_of(g);
    given_wait(g, 50);
    Change *decided_before = given_change(g);
    change_assign(decided_before, task_in(g, "web", 1), a);
    given_update(g, decided_before);
    given_wait(g, 50);
    given_node(g, "b");
    given_wait(g, 50);
    const struct task *t = store_task(g->store, task_in(g, "web", 1));
    ck_assert_int_eq(t->state, TASK_STATE__ASSIGNED);
    ck_assert(!id_equal(t->node_id, a));
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(fewer_replicas_leave_no_trace_of_the_others)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service(g, "web", 3);
    struct leader l = leader_of(g);
    given_wait(g, 50);
    agents_work(g);
    given_update_service(g, given_spec("web", 1));
    given_wait(g, 50);
    then_tasks(g, "web.1 running a\n"
                  "web.2 running a -> remove\n"
                  "web.3 running a -> remove\n");
    agents_work(g);
    then_tasks(g, "web.1 running a\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_new_leader_forgets_the_slots_that_were_given_up_before_it)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service(g, "web", 3);
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, given_spec("web", 1));
    given_wait(g, 50);
    struct id two = task_in(g, "web", 2), three = task_in(g, "web", 3);
    leader_done(&l);
    given_report(g, two, TASK_STATE__SHUTDOWN);
    l = leader_of(g);
    given_wait(g, 50);
    then_tasks(g, "web.1 running a\n"
                  "web.3 running a -> remove\n");
    given_report(g, three, TASK_STATE__SHUTDOWN);
    given_wait(g, 50);
    then_tasks(g, "web.1 running a\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_drained_node_is_emptied_and_a_paused_one_keeps_what_it_has)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service(g, "web", 2);
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_availability(g, "a", NODE_SPEC__AVAILABILITY__PAUSE);
    given_node(g, "b");
    lead_for(g, 200);
    then_tasks(g, "web.1 running a\n"
                  "web.2 running a\n");
    given_availability(g, "a", NODE_SPEC__AVAILABILITY__DRAIN);
    lead_for(g, 200);
    then_tasks(g, "web.1 shutdown a -> shutdown\n"
                  "web.1 running b\n"
                  "web.2 shutdown a -> shutdown\n"
                  "web.2 running b\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_task_leaves_a_node_that_no_longer_meets_its_constraints)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_node_label(g, "a", "zone", "x");
    ServiceSpec *spec = given_spec("web", 1);
    spec->task->placement = xmalloc(sizeof(Placement));
    placement__init(spec->task->placement);
    spec->task->placement->n_constraints = 1;
    spec->task->placement->constraints = xcalloc(1, sizeof(char *));
    spec->task->placement->constraints[0] = xstrdup("node.labels.zone == x");
    given_service_of(g, spec);
    struct leader l = leader_of(g);
    lead_for(g, 200);
    then_tasks(g, "web.1 running a\n");
    Node *n = node_copy(the_node(g, "a")->o);
    field_set(&n->spec->labels[0]->value, "y");
    Change *c = given_change(g);
    change_put_node(c, n);
    given_update(g, c);
    lead_for(g, 200);
    then_tasks(g, "web.1 shutdown a -> shutdown\n"
                  "web.1 pending -\n");
    ck_assert_str_eq(store_task(g->store, task_in(g, "web", 1))->error,
                     "no suitable node (scheduling constraints not satisfied on 1 node)");
    given_node(g, "b");
    given_node_label(g, "b", "zone", "X");
    lead_for(g, 200);
    then_tasks(g, "web.1 shutdown a -> shutdown\n"
                  "web.1 running b\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_node_that_returns_at_another_address_is_checked_again)
{
    struct given *g = given_new();
    given_node(g, "a");
    ServiceSpec *spec = given_spec("web", 1);
    spec->task->placement = xmalloc(sizeof(Placement));
    placement__init(spec->task->placement);
    spec->task->placement->n_constraints = 1;
    spec->task->placement->constraints = xcalloc(1, sizeof(char *));
    spec->task->placement->constraints[0] = xstrdup("node.ip == 10.0.0.0/24");
    given_service_of(g, spec);
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_node_state(g, "a", NODE__STATE__UNKNOWN);
    lead_for(g, 200);
    then_tasks(g, "web.1 running a\n");

    NodeReport *r = xmalloc(sizeof(*r));
    node_report__init(r);
    field_set_id(&r->node_id, the_node(g, "a")->id);
    r->state = NODE__STATE__READY;
    r->addr = xstrdup("10.0.1.1");
    Change *c = given_change(g);
    change_report_node(c, r);
    given_update(g, c);
    lead_for(g, 200);
    then_tasks(g, "web.1 shutdown a -> shutdown\n"
                  "web.1 pending -\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_deleted_service_goes_with_its_last_task)
{
    struct given *g = given_new();
    given_node(g, "a");
    struct id id = given_service(g, "web", 2);
    struct leader l = leader_of(g);
    lead_for(g, 200);
    Change *c = given_change(g);
    change_remove_service(c, id);
    given_update(g, c);
    given_wait(g, 50);
    ck_assert_ptr_nonnull(store_service(g->store, id));
    lead_for(g, 200);
    ck_assert_ptr_null(store_service(g->store, id));
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(tasks_of_a_removed_node_are_orphaned_and_replaced)
{
    struct given *g = given_new();
    struct id a = given_node(g, "a");
    given_service(g, "web", 1);
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_node(g, "b");
    Change *c = given_change(g);
    change_remove_node(c, a);
    given_update(g, c);
    lead_for(g, 200);
    then_tasks(g, "web.1 orphaned - -> shutdown\n"
                  "web.1 running b\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_slot_keeps_as_many_tasks_as_the_limit_says_the_live_one_among_them)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service(g, "web", 1);
    struct leader l = leader_of(g);
    for (int i = 0; i < 9; i++) {
        lead_for(g, 6000);
        given_report(g, task_in(g, "web", 1), TASK_STATE__FAILED);
        given_wait(g, 50);
    }
    ck_assert_uint_eq(service_task_count(the_service(g, "web")), 5);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(who_keeps_all_tasks_keeps_a_hundred)
{
    struct given *g = given_new();
    Cluster *cluster = cluster_copy(store_cluster(g->store));
    cluster->task_history_limit = UINT64_MAX;
    Change *c = given_change(g);
    change_put_cluster(c, cluster);
    given_update(g, c);
    given_node(g, "a");
    given_service(g, "web", 1);
    for (int i = 0; i < 150; i++)
        given_report(g, given_task(g, "web", 1, TASK_STATE__ASSIGNED, "a"), TASK_STATE__FAILED);
    struct leader l = leader_of(g);
    given_wait(g, 100);
    ck_assert_uint_eq(store_task_count(g->store), 100);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(slots_that_do_not_run_are_given_up_first_then_those_of_the_fullest_node)
{
    struct id a = {.b = {1}}, b = {.b = {2}};
    struct slot_use slots[] = {{.slot = 1, .runs = true, .node_id = a},
                               {.slot = 2, .runs = true, .node_id = a},
                               {.slot = 3, .runs = false, .node_id = b},
                               {.slot = 4, .runs = true, .node_id = b},
                               {.slot = 5, .runs = true, .node_id = a}};
    struct ranking ranking = {0};
    for (size_t i = 0; i < ARRAY_SIZE(slots); i++)
        ranking_add(&ranking, slots[i]);
    static const uint64_t expected[] = {3, 5, 2, 4, 1};
    for (size_t i = 0; i < ARRAY_SIZE(slots); i++)
        ck_assert_uint_eq(ranking_take(&ranking), expected[i]);
    ranking_done(&ranking);
}
END_TEST

START_TEST(a_module_may_go_while_its_change_is_in_flight)
{
    struct given *g = given_new();
    given_service(g, "web", 2);
    loopback_hold(g->loopback, true);
    struct orchestrator *o = orchestrator_new(g->loop, g->store);
    given_wait(g, 50);
    ck_assert_uint_eq(loopback_waiting(g->loopback), 1);
    orchestrator_free(o);
    loopback_hold(g->loopback, false);
    given_wait(g, 50);
    then_tasks(g, "web.1 pending -\n"
                  "web.2 pending -\n");
    given_free(g);
}
END_TEST

START_TEST(a_change_that_failed_is_decided_again)
{
    struct given *g = given_new();
    given_service(g, "web", 1);
    loopback_fail(g->loopback, ERR_UNAVAILABLE);
    struct orchestrator *o = orchestrator_new(g->loop, g->store);
    given_wait(g, 50);
    loopback_fail(g->loopback, 0);
    given_wait(g, 1000);
    then_tasks(g, "web.1 pending -\n");
    orchestrator_free(o);
    given_free(g);
}
END_TEST

UNIT_MAIN("manager/orchestrator/replicated", a_new_service_gets_its_replicas_and_they_are_spread,
          a_killed_task_is_replaced_within_a_second,
          tasks_of_a_node_that_is_down_run_elsewhere_and_do_not_come_back_double,
          a_task_that_is_assigned_to_a_node_just_after_it_went_down_is_replaced,
          fewer_replicas_leave_no_trace_of_the_others,
          a_new_leader_forgets_the_slots_that_were_given_up_before_it,
          a_drained_node_is_emptied_and_a_paused_one_keeps_what_it_has,
          a_task_leaves_a_node_that_no_longer_meets_its_constraints,
          a_node_that_returns_at_another_address_is_checked_again,
          a_deleted_service_goes_with_its_last_task,
          tasks_of_a_removed_node_are_orphaned_and_replaced,
          a_slot_keeps_as_many_tasks_as_the_limit_says_the_live_one_among_them,
          who_keeps_all_tasks_keeps_a_hundred,
          slots_that_do_not_run_are_given_up_first_then_those_of_the_fullest_node,
          a_module_may_go_while_its_change_is_in_flight, a_change_that_failed_is_decided_again)
