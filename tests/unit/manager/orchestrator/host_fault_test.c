/* host_fault_test.c - updates and restarts when a node reports a fault of its host. */
#include "tests/lib/unit.h"
#include "tests/unit/manager/orchestrator/updating.h"

static void given_fault(const char *hostname, const char *fault)
{
    const struct node *n = the_node(g, hostname);
    NodeDescription description = *n->o->description;
    description.fault = (char *)fault;
    description.disk_failed = fault[0] != '\0';
    NodeReport r = NODE_REPORT__INIT;
    r.node_id = n->o->id;
    r.keep_state = true;
    r.description = &description;
    Change *c = given_change(g);
    change_report_node(c, message_copy(&r.base));
    given_update(g, c);
    given_wait(g, 200);
}

START_TEST(a_successor_that_hangs_on_a_failed_disk_fails_no_update)
{
    given_running(1);
    given_update_service(g, pausing("new", 1));
    given_wait(g, 200);
    struct id stuck = task_in(g, "web", 1);
    given_node(g, "b");
    given_fault("a", "EIO");
    ck_assert_int_eq(store_task(g->store, stuck)->state, TASK_STATE__REJECTED);
    lead_for(g, 7000);
    ck_assert_str_eq(web()->update_status->message, "update completed");
    ck_assert(id_equal(store_task(g->store, task_in(g, "web", 1))->node_id, the_node(g, "b")->id));
    done();
}
END_TEST

START_TEST(without_another_node_the_old_task_stays_and_the_update_waits)
{
    given_running(1);
    given_fault("a", "EIO");
    given_update_service(g, pausing("new", 1));
    lead_for(g, 7000);
    ck_assert_uint_eq(serving("old"), 1);
    ck_assert_int_eq(web()->update_status->state, STATE(UPDATING));
    ck_assert_str_eq(store_task(g->store, task_in(g, "web", 1))->error,
                     "no suitable node (host fault on 1 node)");
    given_fault("a", "");
    lead_for(g, 7000);
    ck_assert_uint_eq(serving("new"), 1);
    done();
}
END_TEST

static void given_mounts(uint64_t slot, TaskStatus__Mounts mounts)
{
    TaskStatus status = TASK_STATUS__INIT;
    status.state = TASK_STATE__RUNNING;
    status.at_ns = loop_wall_ns(g->loop);
    status.mounts = mounts;
    Change *c = given_change(g);
    change_report_task(c, task_in(g, "web", slot), the_node(g, "a")->id, &status);
    given_update(g, c);
}

START_TEST(a_stateless_task_leaves_a_failed_disk_once_its_successor_runs)
{
    given_running(2);
    given_mounts(1, TASK_STATUS__MOUNTS__STATELESS);
    given_mounts(2, TASK_STATUS__MOUNTS__STATEFUL);
    given_fault("a", "EIO");
    lead_for(g, 60000);
    then_tasks(g, "web.1 running a\nweb.2 running a\n");
    given_node(g, "b");
    given_wait(g, 60000);
    then_tasks(g, "web.1 running a\nweb.1 assigned b\nweb.2 running a\n");
    lead_for(g, 500);
    then_tasks(g, "web.1 shutdown a -> shutdown\nweb.1 running b\nweb.2 running a\n");
    done();
}
END_TEST

static ServiceSpec *global(const char *image)
{
    ServiceSpec *spec = pausing(image, 0);
    spec->mode = SERVICE_SPEC__MODE__GLOBAL;
    return spec;
}

START_TEST(a_global_update_needs_one_sound_node_and_says_what_it_left_out)
{
    g = given_new();
    given_node(g, "a");
    given_node(g, "b");
    given_service_of(g, global("old"));
    l = leader_of(g);
    lead_for(g, 300);
    given_fault("a", "EIO");
    given_fault("b", "EIO");
    given_update_service(g, global("new"));
    lead_for(g, 7000);
    ck_assert_int_eq(web()->update_status->state, STATE(UPDATING));
    given_fault("a", "");
    lead_for(g, 7000);
    ck_assert_ptr_nonnull(
        strstr(web()->update_status->message, "except on faulty nodes such as b"));
    given_fault("b", "");
    lead_for(g, 7000);
    ck_assert_str_eq(web()->update_status->message, "update completed");
    ck_assert_uint_eq(serving("new"), 2);
    done();
}
END_TEST

START_TEST(a_global_update_waits_for_a_silent_node_until_it_answers_or_is_down)
{
    for (int run = 0; run < 4; run++) {
        bool answers = run < 2;
        g = given_new();
        given_node(g, "a");
        given_node(g, "b");
        given_service_of(g, global("old"));
        l = leader_of(g);
        lead_for(g, 300);
        ServiceSpec *spec = global("new");
        spec->update->order = (UpdateConfig__Order)(run % 2);
        given_update_service(g, spec);
        given_wait(g, 200);
        struct id node = store_task(g->store, task_in(g, "web", 0))->node_id;
        const char *first = id_equal(node, the_node(g, "a")->id) ? "a" : "b";
        given_node_state(g, first, NODE__STATE__SUSPECT);
        lead_for(g, 7000);
        ck_assert_uint_eq(serving("old"), 2);
        ck_assert_int_eq(web()->update_status->state, STATE(UPDATING));
        given_node_state(g, first, answers ? NODE__STATE__READY : NODE__STATE__DOWN);
        lead_for(g, 7000);
        ck_assert_int_eq(web()->update_status->state, STATE(COMPLETED));
        ck_assert_uint_eq(serving("new"), answers ? 2 : 1);
        done();
    }
}
END_TEST

UNIT_MAIN("manager/orchestrator/host_fault",
          a_global_update_waits_for_a_silent_node_until_it_answers_or_is_down,
          a_stateless_task_leaves_a_failed_disk_once_its_successor_runs,
          a_successor_that_hangs_on_a_failed_disk_fails_no_update,
          without_another_node_the_old_task_stays_and_the_update_waits,
          a_global_update_needs_one_sound_node_and_says_what_it_left_out)
