#include "tests/lib/unit.h"

#include "tests/unit/manager/orchestrator/leading.h"

static ServiceSpec *spec_of(const char *image, uint64_t replicas, UpdateConfig__Order order,
                            UpdateConfig__FailureAction action)
{
    ServiceSpec *spec = given_spec("web", replicas);
    field_set(&spec->task->container->image, image);
    spec->update = xmalloc(sizeof(*spec->update));
    update_config__init(spec->update);
    spec->update->parallelism = 1;
    spec->update->order = order;
    spec->update->failure_action = action;
    return spec;
}

#define STOP_FIRST  UPDATE_CONFIG__ORDER__STOP_FIRST
#define START_FIRST UPDATE_CONFIG__ORDER__START_FIRST
#define PAUSE       UPDATE_CONFIG__FAILURE_ACTION__PAUSE
#define ROLLBACK    UPDATE_CONFIG__FAILURE_ACTION__ROLLBACK

static UpdateStatus__State status_of(struct given *g)
{
    const UpdateStatus *u = the_service(g, "web")->o->update_status;
    return u != NULL ? u->state : UPDATE_STATUS__STATE__NONE;
}

static uint32_t of_current_spec(struct given *g)
{
    uint32_t n = 0;
    const struct service *svc = the_service(g, "web");
    for (const struct task *t = store_service_tasks(g->store, svc); t != NULL;
         t = store_next_of_service(g->store, t))
        n += t->spec == svc->spec && t->desired <= TASK_STATE__RUNNING;
    return n;
}

START_TEST(a_new_spec_rolls_out_one_at_a_time_and_never_stops_two)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 3, STOP_FIRST, PAUSE));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 3, STOP_FIRST, PAUSE));
    for (int i = 0; i < 20; i++) {
        agents_work(g);
        ck_assert_uint_ge(the_service(g, "web")->tasks_in_state[TASK_STATE__RUNNING], 2);
    }
    ck_assert_uint_eq(of_current_spec(g), 3);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__UPDATING);
    ck_assert_str_eq(the_service(g, "web")->o->update_status->message, "update in progress");
    lead_for(g, 6000); /* the monitor time */
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__COMPLETED);
    ck_assert_uint_eq(the_service(g, "web")->tasks_running, 3);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(start_first_keeps_the_old_task_until_the_new_one_runs)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 1, START_FIRST, PAUSE));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 1, START_FIRST, PAUSE));
    given_wait(g, 50);
    then_tasks(g, "web.1 running a\n"
                  "web.1 assigned a\n");
    lead_for(g, 200);
    then_tasks(g, "web.1 shutdown a -> shutdown\n"
                  "web.1 running a\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_leader_whose_clock_is_behind_knows_which_of_a_pair_is_the_new_one)
{
    struct given *g = given_new();
    given_node(g, "a");
    Change *c = change_new(GIVEN_WALL_NS + INT64_C(3600000000000));
    const struct new_task first = {.id = id_new(g->loop),
                                   .service_id =
                                       given_service_of(g, spec_of("one", 1, START_FIRST, PAUSE)),
                                   .slot = 1,
                                   .desired = TASK_STATE__RUNNING};
    change_create_task(c, &first);
    given_update(g, c);
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 1, START_FIRST, PAUSE));
    given_wait(g, 50);
    lead_for(g, 200);
    then_tasks(g, "web.1 shutdown a -> shutdown\n"
                  "web.1 running a\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(an_update_that_fails_pauses_and_a_new_leader_leaves_it_so)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 3, STOP_FIRST, PAUSE));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 3, STOP_FIRST, PAUSE));
    agents_work(g);
    agents_work(g);
    given_report(g, task_in(g, "web", 1), TASK_STATE__FAILED);
    given_wait(g, 100);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__PAUSED);
    leader_done(&l);
    l = leader_of(g);
    lead_for(g, 10000);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__PAUSED);
    ck_assert_uint_eq(of_current_spec(g), 1);
    ck_assert_uint_eq(the_service(g, "web")->tasks_running, 3);
    leader_done(&l);
    given_free(g);
}
END_TEST

/* It hangs, and so lingers for longer than the monitor time. */
START_TEST(an_update_does_not_complete_over_a_task_that_is_failing)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 2, STOP_FIRST, ROLLBACK));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 2, STOP_FIRST, ROLLBACK));
    lead_for(g, 6000); /* the first batch has been watched */
    given_failing(g, task_in(g, "web", 2));
    lead_for(g, 10000);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__UPDATING);
    ck_assert_uint_eq(the_service(g, "web")->tasks_running, 1);
    given_report(g, task_in(g, "web", 2), TASK_STATE__FAILED);
    given_wait(g, 100);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__ROLLBACK_STARTED);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(a_failing_task_takes_no_old_one_s_place)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 1, START_FIRST, PAUSE));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 1, START_FIRST, PAUSE));
    given_wait(g, 50);
    leader_done(&l);
    given_report(g, task_in(g, "web", 1), TASK_STATE__RUNNING);
    given_failing(g, task_in(g, "web", 1));
    l = leader_of(g);
    lead_for(g, 200);
    ck_assert_uint_eq(the_service(g, "web")->tasks_in_state[TASK_STATE__SHUTDOWN], 0);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(an_update_and_a_scale_take_the_failing_task_and_not_the_one_that_serves)
{
    for (int i = 0; i < 4; i++) {
        uint64_t ill = i % 2 == 0 ? 1 : 2;
        struct given *g = given_new();
        given_node(g, "a");
        given_service_of(g, spec_of("one", 2, STOP_FIRST, PAUSE));
        struct leader l = leader_of(g);
        lead_for(g, 200);
        struct id well = task_in(g, "web", 3 - ill);
        given_failing(g, task_in(g, "web", ill));
        given_update_service(g, i < 2 ? spec_of("two", 2, STOP_FIRST, PAUSE)
                                      : spec_of("one", 1, STOP_FIRST, PAUSE));
        given_wait(g, 200);
        ck_assert_int_eq(store_task(g->store, well)->desired, TASK_STATE__RUNNING);
        leader_done(&l);
        given_free(g);
    }
}
END_TEST

START_TEST(an_update_that_fails_rolls_back_where_asked_to)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 2, STOP_FIRST, ROLLBACK));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 2, STOP_FIRST, ROLLBACK));
    agents_work(g);
    agents_work(g);
    given_report(g, task_in(g, "web", 1), TASK_STATE__FAILED);
    given_wait(g, 100);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__ROLLBACK_STARTED);
    lead_for(g, 20000);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__ROLLBACK_COMPLETED);
    ck_assert_str_eq(the_service(g, "web")->o->spec->task->container->image, "one");
    ck_assert_uint_eq(of_current_spec(g), 2);
    ck_assert_uint_eq(the_service(g, "web")->tasks_running, 2);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(who_asks_for_a_rollback_loses_one_batch_only_to_a_version_that_dies_after_3_s)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 5, STOP_FIRST, ROLLBACK));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    ServiceSpec *spec = spec_of("two", 5, STOP_FIRST, ROLLBACK);
    spec->update->monitor_ns = 0;
    spec->update->delay_ns = 0;
    given_update_service(g, spec);
    lead_for(g, 4500);
    ck_assert_uint_eq(of_current_spec(g), 1);
    lead_for(g, 2500); /* it has not died */
    ck_assert_uint_eq(of_current_spec(g), 5);
    leader_done(&l);
    given_free(g);
}
END_TEST

/* The update of web fails, which was `had` before. */
static void fail_an_update(struct given *g, ServiceSpec *had, void (*meanwhile)(struct given *g))
{
    given_node(g, "a");
    given_service_of(g, had);
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 1, STOP_FIRST, ROLLBACK));
    agents_work(g);
    agents_work(g);
    meanwhile(g);
    given_report(g, task_in(g, "web", 1), TASK_STATE__FAILED);
    lead_for(g, 1000);
    leader_done(&l);
}

static void then_paused(struct given *g, const char *why)
{
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__PAUSED);
    const char *message = the_service(g, "web")->o->update_status->message;
    ck_assert_msg(strstr(message, why) != NULL, "%s", message);
    ck_assert_str_eq(the_service(g, "web")->o->spec->task->container->image, "two");
}

static ServiceSpec *publishing(ServiceSpec *spec, uint32_t port)
{
    spec->ports = xcalloc(1, sizeof(*spec->ports));
    spec->ports[0] = xmalloc(sizeof(PortConfig));
    port_config__init(spec->ports[0]);
    spec->ports[0]->target_port = 80;
    spec->ports[0]->published_port = port;
    spec->n_ports = 1;
    return spec;
}

static void take_its_port(struct given *g)
{
    given_service_of(g, publishing(given_spec("thief", 0), 8080));
}

START_TEST(an_update_is_not_rolled_back_to_a_port_that_another_has_now)
{
    struct given *g = given_new();
    fail_an_update(g, publishing(spec_of("one", 1, STOP_FIRST, ROLLBACK), 8080), take_its_port);
    then_paused(g, "port '8080' is already in use by service 'thief'");
    given_free(g);
}
END_TEST

static void remove_its_network(struct given *g)
{
    Change *c = given_change(g);
    change_remove_resource(c, store_resource_named(g->store, RESOURCE__KIND__NETWORK, "net")->id);
    given_update(g, c);
}

START_TEST(nor_to_a_network_that_is_gone)
{
    struct given *g = given_new();
    ServiceSpec *spec = spec_of("one", 1, STOP_FIRST, ROLLBACK);
    given_attached(spec, given_network(g, "net", "10.0.1.0/24"));
    fail_an_update(g, spec, remove_its_network);
    then_paused(g, "is gone");
    given_free(g);
}
END_TEST

START_TEST(scaling_is_no_update)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 1, STOP_FIRST, PAUSE));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("one", 3, STOP_FIRST, PAUSE));
    lead_for(g, 200);
    ck_assert_uint_eq(the_service(g, "web")->tasks_running, 3);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__NONE);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(slots_that_an_update_gives_up_leave_no_trace)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 6, STOP_FIRST, PAUSE));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 3, STOP_FIRST, PAUSE));
    lead_for(g, 500);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__UPDATING);
    then_tasks(g, "web.1 shutdown a -> shutdown\n"
                  "web.1 running a\n"
                  "web.2 shutdown a -> shutdown\n"
                  "web.2 running a\n"
                  "web.3 shutdown a -> shutdown\n"
                  "web.3 running a\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

static void leave_alone(struct given *g)
{
    (void)g;
}

START_TEST(an_update_is_rolled_back_to_a_network_that_still_exists)
{
    struct given *g = given_new();
    ServiceSpec *spec = spec_of("one", 1, STOP_FIRST, ROLLBACK);
    given_attached(spec, given_network(g, "net", "10.0.1.0/24"));
    fail_an_update(g, spec, leave_alone);
    ck_assert_str_eq(the_service(g, "web")->o->spec->task->container->image, "one");
    given_free(g);
}
END_TEST

static ServiceSpec *with_secret(struct given *g, ServiceSpec *spec)
{
    struct id id = id_new(g->loop);
    Resource secret = RESOURCE__INIT;
    FileReference file = FILE_REFERENCE__INIT;
    secret.id = file.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    secret.name = file.name = file.target = (char *)"key";
    secret.kind = RESOURCE__KIND__SECRET;
    Change *c = given_change(g);
    change_put_resource(c, message_copy(&secret.base));
    given_update(g, c);
    ContainerSpec *container = spec->task->container;
    container->secrets = xcalloc(1, sizeof(FileReference *));
    container->secrets[container->n_secrets++] = message_copy(&file.base);
    return spec;
}

static void remove_its_secret(struct given *g)
{
    Change *c = given_change(g);
    change_remove_resource(c, store_resource_named(g->store, RESOURCE__KIND__SECRET, "key")->id);
    given_update(g, c);
}

START_TEST(neither_a_rollback_nor_a_restart_returns_to_a_spec_whose_secret_is_gone)
{
    struct given *g = given_new();
    fail_an_update(g, with_secret(g, spec_of("one", 1, STOP_FIRST, ROLLBACK)), remove_its_secret);
    then_paused(g, "it cannot be rolled back: resource");
    struct leader l = leader_of(g);
    lead_for(g, 6000);
    given_report(g, task_in(g, "web", 1), TASK_STATE__FAILED);
    lead_for(g, 6000);
    ck_assert_uint_eq(of_current_spec(g), 1);
    leader_done(&l);
    given_free(g);
}
END_TEST

static ServiceSpec *never_restarted(ServiceSpec *spec)
{
    RestartPolicy policy = RESTART_POLICY__INIT;
    policy.condition = RESTART_POLICY__CONDITION__NONE;
    spec->task->restart = message_copy(&policy.base);
    return spec;
}

START_TEST(an_exit_with_0_fails_an_update_only_if_the_task_is_restarted_for_it)
{
    for (int i = 0; i < 4; i++) {
        bool restarts = i / 2 == 1, exits_with_0 = i % 2 == 1;
        struct given *g = given_new();
        given_node(g, "a");
        given_service_of(g, spec_of("one", 1, STOP_FIRST, PAUSE));
        struct leader l = leader_of(g);
        lead_for(g, 200);
        ServiceSpec *spec = spec_of("two", 1, STOP_FIRST, PAUSE);
        given_update_service(g, restarts ? spec : never_restarted(spec));
        lead_for(g, 1000);
        given_report(g, task_in(g, "web", 1),
                     exits_with_0 ? TASK_STATE__COMPLETE : TASK_STATE__FAILED);
        lead_for(g, 6000);
        ck_assert_int_eq(status_of(g), exits_with_0 && !restarts ? UPDATE_STATUS__STATE__COMPLETED
                                                                 : UPDATE_STATUS__STATE__PAUSED);
        leader_done(&l);
        given_free(g);
    }
}
END_TEST

START_TEST(an_update_starts_a_slot_again_whose_task_was_not_restarted)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, never_restarted(spec_of("one", 1, STOP_FIRST, PAUSE)));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_report(g, task_in(g, "web", 1), TASK_STATE__COMPLETE);
    lead_for(g, 200);
    ck_assert_uint_eq(the_service(g, "web")->tasks_running, 0);
    given_update_service(g, never_restarted(spec_of("two", 1, STOP_FIRST, PAUSE)));
    lead_for(g, 1000);
    ck_assert_uint_eq(the_service(g, "web")->tasks_running, 1);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(an_update_is_monitored_until_its_health_check_could_have_failed_unless_that_is_off)
{
    for (int is_off = 0; is_off <= 1; is_off++) {
        struct given *g = given_new();
        given_node(g, "a");
        given_service_of(g, spec_of("one", 1, STOP_FIRST, PAUSE));
        struct leader l = leader_of(g);
        lead_for(g, 200);
        char *test = (char *)(is_off ? "NONE" : "CMD");
        HealthConfig health = HEALTH_CONFIG__INIT;
        health.test = &test;
        health.n_test = 1;
        ServiceSpec *spec = spec_of("two", 1, STOP_FIRST, PAUSE);
        spec->task->container->health = message_copy(&health.base);
        given_update_service(g, spec);
        lead_for(g, 1000);
        given_wait(g, is_off ? 3000 : 88000); /* of 5 s, or of three checks 30 s apart */
        ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__UPDATING);
        given_wait(g, 2000);
        ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__COMPLETED);
        leader_done(&l);
        given_free(g);
    }
}
END_TEST

START_TEST(an_update_that_continues_does_not_wait_for_a_task_that_is_not_restarted)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 2, STOP_FIRST, PAUSE));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(
        g, never_restarted(spec_of("two", 2, STOP_FIRST, UPDATE_CONFIG__FAILURE_ACTION__CONTINUE)));
    agents_work(g);
    agents_work(g);
    given_report(g, task_in(g, "web", 1), TASK_STATE__FAILED);
    lead_for(g, 6000);
    ck_assert_int_eq(status_of(g), UPDATE_STATUS__STATE__COMPLETED);
    ck_assert_uint_eq(the_service(g, "web")->tasks_running, 1);
    leader_done(&l);
    given_free(g);
}
END_TEST

START_TEST(start_first_stops_no_old_task_for_a_successor_that_is_only_ready)
{
    struct given *g = given_new();
    given_node(g, "a");
    given_service_of(g, spec_of("one", 1, START_FIRST, PAUSE));
    struct leader l = leader_of(g);
    lead_for(g, 200);
    given_update_service(g, spec_of("two", 1, START_FIRST, PAUSE));
    given_wait(g, 50);
    given_report(g, task_in(g, "web", 1), TASK_STATE__READY);
    leader_done(&l); /* the report alone wakes nobody */
    l = leader_of(g);
    given_wait(g, 1000);
    then_tasks(g, "web.1 running a\n"
                  "web.1 ready a\n");
    leader_done(&l);
    given_free(g);
}
END_TEST

UNIT_MAIN("manager/orchestrator/update",
          who_asks_for_a_rollback_loses_one_batch_only_to_a_version_that_dies_after_3_s,
          a_new_spec_rolls_out_one_at_a_time_and_never_stops_two,
          start_first_keeps_the_old_task_until_the_new_one_runs,
          a_leader_whose_clock_is_behind_knows_which_of_a_pair_is_the_new_one,
          an_update_that_fails_pauses_and_a_new_leader_leaves_it_so,
          an_update_does_not_complete_over_a_task_that_is_failing,
          a_failing_task_takes_no_old_one_s_place,
          an_update_and_a_scale_take_the_failing_task_and_not_the_one_that_serves,
          an_update_that_fails_rolls_back_where_asked_to,
          an_update_is_not_rolled_back_to_a_port_that_another_has_now,
          nor_to_a_network_that_is_gone, scaling_is_no_update,
          slots_that_an_update_gives_up_leave_no_trace,
          an_update_is_rolled_back_to_a_network_that_still_exists,
          neither_a_rollback_nor_a_restart_returns_to_a_spec_whose_secret_is_gone,

          an_exit_with_0_fails_an_update_only_if_the_task_is_restarted_for_it,
          an_update_starts_a_slot_again_whose_task_was_not_restarted,
          an_update_is_monitored_until_its_health_check_could_have_failed_unless_that_is_off,
          an_update_that_continues_does_not_wait_for_a_task_that_is_not_restarted,
          start_first_stops_no_old_task_for_a_successor_that_is_only_ready)
