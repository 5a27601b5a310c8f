/* rollback_test.c - a rollback and the slots that the failed update took out of service. */
#include "tests/lib/unit.h"
#include "tests/unit/manager/orchestrator/updating.h"

static const struct task *newest_in(uint64_t slot)
{
    return store_task(g->store, task_in(g, "web", slot));
}

static void when_ends(uint64_t slot, TaskState how)
{
    given_report(g, task_in(g, "web", slot), how);
    given_wait(g, 50);
}

static void when_aborted(void)
{
    Service *o = service_copy(web());
    const struct rollout_failure failure = {.message = "aborted", .who = "ann"};
    rollout_go_back(o, &failure, loop_wall_ns(g->loop));
    put_service(o);
}

/* The new version comes as far as `slot`, where it fails and pauses the update. */
static void given_paused_in(uint64_t slot, ServiceSpec *take)
{
    given_update_service(g, take);
    while (serving("new") < slot)
        agents_work(g);
    when_ends(slot, TASK_STATE__FAILED);
    ck_assert_int_eq(rollout_state(web()), STATE(PAUSED));
}

/* Slot 1 has a task of the old version again, which does not run yet. */
static void then_is_refilled(void)
{
    if (strcmp(image_of(newest_in(1)), "new") == 0)
        when_ends(1, TASK_STATE__FAILED);
    given_wait(g, 1000);
    ck_assert_str_eq(image_of(newest_in(1)), "old");
    ck_assert_int_lt(newest_in(1)->state, TASK_STATE__RUNNING);
}

static void then_is_not_complete(void)
{
    given_wait(g, 30000);
    ck_assert_int_eq(rollout_state(web()), STATE(ROLLBACK_STARTED));
}

static void then_completes(uint32_t replicas)
{
    lead_for(g, 20000);
    ck_assert_int_eq(rollout_state(web()), STATE(ROLLBACK_COMPLETED));
    ck_assert_uint_eq(serving("old"), replicas);
    done();
}

START_TEST(it_waits_for_an_emptied_slot_whose_old_version_has_crashed_too)
{
    given_running(1);
    given_paused_in(1, pausing("new", 1));
    then_is_refilled();
    when_ends(1, TASK_STATE__FAILED);
    when_aborted();
    then_is_not_complete();
    then_completes(1);
}
END_TEST

START_TEST(it_waits_for_an_emptied_slot_whose_history_no_longer_shows_the_update)
{
    given_running(1);
    given_paused_in(1, pausing("new", 1));
    then_is_refilled();
    for (uint64_t i = 0; i <= store_cluster(g->store)->task_history_limit; i++)
        when_ends(1, TASK_STATE__REJECTED);
    when_aborted();
    then_is_not_complete();
    then_completes(1);
}
END_TEST

START_TEST(it_waits_for_an_emptied_slot_whose_node_was_drained_before_it_ran)
{
    given_running(1);
    given_paused_in(1, pausing("new", 1));
    then_is_refilled();
    struct id drained = task_in(g, "web", 1);
    given_availability(g, "a", NODE_SPEC__AVAILABILITY__DRAIN);
    given_wait(g, 1000);
    given_report(g, drained, TASK_STATE__SHUTDOWN);
    then_is_refilled();
    ck_assert(!id_equal(task_in(g, "web", 1), drained));
    when_aborted();
    then_is_not_complete();
    given_availability(g, "a", NODE_SPEC__AVAILABILITY__ACTIVE);
    then_completes(1);
}
END_TEST

START_TEST(it_does_not_wait_for_a_moved_slot_that_only_an_earlier_update_has_touched)
{
    given_running(0);
    given_update_service(g, pausing("older", 3));
    lead_for(g, 10000);
    given_update_service(g, pausing("old", 3));
    lead_for(g, 20000);
    given_paused_in(1, pausing("new", 3));
    given_desired(g, task_in(g, "web", 3), TASK_STATE__SHUTDOWN);
    when_ends(3, TASK_STATE__SHUTDOWN);
    ck_assert_str_eq(image_of(newest_in(3)), "old");
    when_aborted();
    for (int s = 0; s < 60; s++) { /* the agent works for the other two slots */
        for (const struct task *t = store_service_tasks(g->store, the_service(g, "web")); t != NULL;
             t = store_next_of_service(g->store, t))
            if (t->slot != 3 && t->state < t->desired && t->state <= TASK_STATE__RUNNING)
                given_report(g, t->id, task_desired(t));
        given_wait(g, 1000);
    }
    ck_assert_int_lt(newest_in(3)->state, TASK_STATE__RUNNING);
    ck_assert_int_eq(rollout_state(web()), STATE(ROLLBACK_COMPLETED));
    done();
}
END_TEST

START_TEST(it_waits_for_an_emptied_slot_that_has_no_node)
{
    given_running(1);
    given_paused_in(1, pausing("new", 1));
    given_availability(g, "a", NODE_SPEC__AVAILABILITY__PAUSE);
    then_is_refilled();
    when_aborted();
    then_is_not_complete();
    given_availability(g, "a", NODE_SPEC__AVAILABILITY__ACTIVE);
    then_completes(1);
}
END_TEST

START_TEST(it_waits_for_an_emptied_slot_when_no_history_is_kept)
{
    given_running(2);
    Cluster *cluster = cluster_copy(store_cluster(g->store));
    cluster->task_history_limit = 1;
    Change *c = given_change(g);
    change_put_cluster(c, cluster);
    given_update(g, c);
    given_paused_in(1, pausing("new", 2));
    then_is_refilled();
    when_aborted();
    then_is_not_complete();
    then_completes(2);
}
END_TEST

static ServiceSpec *daily(ServiceSpec *spec)
{
    RestartPolicy policy = RESTART_POLICY__INIT;
    policy.has_delay = true;
    policy.delay_ns = 86400 * SECOND_NS;
    spec->task->restart = message_copy(&policy.base);
    return spec;
}

/* Slot 1 has ended this way during the pause, and its next task is due in a day. */
static void when_aborted_beside_daily_slot(TaskState how)
{
    given_running(0);
    given_update_service(g, daily(pausing("old", 2)));
    lead_for(g, 10000);
    given_paused_in(2, daily(pausing("new", 2)));
    when_ends(1, how);
    ck_assert_str_eq(image_of(newest_in(1)), "old");
    ck_assert_str_eq(image_of(newest_in(2)), "new");
    when_aborted();
    lead_for(g, 1000);
    ck_assert_str_eq(image_of(newest_in(2)), "old");
}

START_TEST(it_does_not_wait_for_the_next_run_of_periodic_work)
{
    when_aborted_beside_daily_slot(TASK_STATE__COMPLETE);
    then_completes(1);
}
END_TEST

START_TEST(a_slot_that_waits_after_a_crash_holds_up_no_other)
{
    when_aborted_beside_daily_slot(TASK_STATE__FAILED);
    then_is_not_complete();
    done();
}
END_TEST

UNIT_MAIN("manager/orchestrator/rollback",
          it_waits_for_an_emptied_slot_whose_old_version_has_crashed_too,
          it_waits_for_an_emptied_slot_whose_history_no_longer_shows_the_update,
          it_waits_for_an_emptied_slot_whose_node_was_drained_before_it_ran,
          it_does_not_wait_for_a_moved_slot_that_only_an_earlier_update_has_touched,
          it_waits_for_an_emptied_slot_that_has_no_node,
          it_waits_for_an_emptied_slot_when_no_history_is_kept,
          it_does_not_wait_for_the_next_run_of_periodic_work,
          a_slot_that_waits_after_a_crash_holds_up_no_other)
