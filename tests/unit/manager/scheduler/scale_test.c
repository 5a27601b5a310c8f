/* scale_test.c - the scheduler's work, counted by store_visits().
 *
 * SCALE_NODES=5000 runs the same with a million tasks, and prints the time spent in passes. */
#include "common/log.h"
#include "common/loop.h"
#include "manager/rules/explained.h"
#include "manager/rules/pass.h"
#include "manager/rules/relocation.h"
#include "manager/scheduler/rebalance.h"
#include "manager/scheduler/respread.h"
#include "manager/scheduler/scheduler.h"
#include "tests/unit/manager/scheduler/placed.h"

#define TASKS_PER_NODE 200u
/* A pass, the step that overruns it, or applying its change. */
#define TURN_VISITS_MAX (2 * (uint64_t)PASS_VISITS_MAX)

static struct given *g;
static struct scheduler *scheduler;
static size_t nodes;

static size_t full_size(void)
{
    const char *text = getenv("SCALE_NODES");
    return text != NULL ? strtoul(text, NULL, 10) : 250;
}

static void begin(size_t n)
{
    log_set_level(LOG_ERROR);
    g = given_new();
    nodes = n;
    for (size_t i = 0; i < n; i++) {
        CLEANUP(freep) char *name = xasprintf("n%zu", i), *zone = xasprintf("z%zu", i % 5);
        given_node(g, name);
        given_node_label(g, name, "zone", zone);
    }
    scheduler = scheduler_new(g->loop, g->store);
    given_wait(g, 100);
}

static void end(void)
{
    scheduler_free(scheduler);
    given_free(g);
}

/* Applies the change without a turn of the loop, so that a backlog can build up. */
static void apply(Change *c)
{
    store_update(g->store, c, NULL, NULL);
    loop_manual_run_deferred(g->loop);
}

static void add_tasks(struct id service, uint64_t from, uint64_t n)
{
    for (uint64_t slot = from; slot < from + n;) {
        Change *c = given_change(g);
        for (; slot < from + n && change_bytes(c) < CHANGE_BYTES_GOOD; slot++)
            change_create_task(c, &(struct new_task){.id = id_new(g->loop),
                                                     .service_id = service,
                                                     .slot = slot,
                                                     .state = TASK_STATE__PENDING,
                                                     .desired = TASK_STATE__RUNNING});
        apply(c);
    }
}

static ServiceSpec *mixed(ServiceSpec *spec, size_t i)
{
    static const char *const zones[] = {"node.labels.zone!=z0", "node.labels.zone!=z1",
                                        "node.labels.zone!=z2"};
    labelled(spec, REBALANCE_LABEL, "true");
    if (i % 2 == 1)
        constrained(spec, zones[i % 3]);
    if (i % 5 == 0)
        spread_over(spec, "node.labels.zone");
    return i % 3 == 0 ? reserving(spec, 0.001, 4 << 20) : spec;
}

static ServiceSpec *too_large(ServiceSpec *spec, size_t i)
{
    (void)i;
    return reserving(spec, 5, 0);
}

static void add_services(size_t n, ServiceSpec *(*shape)(ServiceSpec *spec, size_t i))
{
    size_t replicas = nodes * TASKS_PER_NODE / n;
    CLEANUP(freep) struct id *ids = xcalloc(n, sizeof(*ids));
    for (size_t i = 0; i < n; i++) {
        CLEANUP(freep) char *name = xasprintf("s%zu", i);
        ids[i] = given_service_of(g, shape(given_spec(name, replicas), i));
    }
    for (size_t i = 0; i < n; i++)
        add_tasks(ids[i], 1, replicas);
}

static size_t tasks_in(TaskState state)
{
    size_t n = 0;
    for (const struct service *svc = store_next_service(g->store, NULL); svc != NULL;
         svc = store_next_service(g->store, svc))
        n += svc->tasks_in_state[state];
    return n;
}

/* Runs until nothing is due within 100 ms, and returns the visits. */
static uint64_t run(const char *what)
{
    const struct histogram before = scheduler_numbers(scheduler)->passes;
    uint64_t first = store_visits(g->store), last = first, most = 0, turns = 0;
    uint64_t began_ns = metrics_now_ns();
    for (; loop_manual_turn(g->loop, loop_now_ms(g->loop) + 100); turns++) {
        uint64_t now = store_visits(g->store);
        most = now - last > most ? now - last : most;
        last = now;
    }
    if (getenv("SCALE_NODES") != NULL)
        printf("%s, %zu nodes: %.3f ms in passes, %.3f ms in all, %llu turns, %llu visits (%llu in "
               "one turn)\n",
               what, nodes,
               (double)(scheduler_numbers(scheduler)->passes.sum_ns - before.sum_ns) / 1e6,
               (double)(metrics_now_ns() - began_ns) / 1e6, (unsigned long long)turns,
               (unsigned long long)(last - first), (unsigned long long)most);
    ck_assert_uint_le(most, TURN_VISITS_MAX);
    return last - first;
}

static uint64_t place_all(size_t n, size_t services)
{
    begin(n);
    add_services(services, mixed);
    uint64_t visits = run("placing");
    ck_assert_uint_eq(tasks_in(TASK_STATE__ASSIGNED), nodes * TASKS_PER_NODE);
    return visits;
}

static void count_foreseen(void *arg, size_t i, struct id node, uint64_t tasks, const char *why)
{
    (void)i, (void)node, (void)why;
    *(uint64_t *)arg += tasks;
}

/* Asks all three queries about the service. Returns of how many tasks foresee speaks. */
static uint64_t ask(const struct service *svc, struct rebalance_plan *plan)
{
    struct explanation x = {0};
    uint64_t foreseen = 0, at_ns[4] = {metrics_now_ns()};
    ck_assert(scheduler_explain(scheduler, &(struct explain_question){.svc = svc}, &x));
    at_ns[1] = metrics_now_ns();
    ck_assert(scheduler_foresee(scheduler, &(struct foreseen){svc, svc->o->spec}, 1, count_foreseen,
                                &foreseen));
    at_ns[2] = metrics_now_ns();
    ck_assert(scheduler_rebalance(scheduler, &(struct rebalance_question){.services = &svc, .n = 1},
                                  plan));
    at_ns[3] = metrics_now_ns();
    if (getenv("SCALE_NODES") != NULL)
        printf("%u tasks: explain %.1f ms, foresee %.1f ms, rebalance %.1f ms\n",
               service_task_count(svc), (double)(at_ns[1] - at_ns[0]) / 1e6,
               (double)(at_ns[2] - at_ns[1]) / 1e6, (double)(at_ns[3] - at_ns[2]) / 1e6);
    explanation_done(&x);
    return foreseen;
}

static void then_queries_read_one_service(const char *name)
{
    struct rebalance_plan plan = {0};
    const struct service *svc = the_service(g, name);
    uint64_t before = store_visits(g->store);
    ck_assert_uint_eq(ask(svc, &plan), service_task_count(svc));
    ck_assert_uint_le(store_visits(g->store) - before, 8 * (service_task_count(svc) + nodes));
    rebalance_plan_done(&plan);
}

START_TEST(a_sweep_for_piled_replicas_is_bounded_and_ends)
{
    (void)place_all(full_size(), 2 * full_size());
    for (const struct service *svc = NULL; (svc = store_next_service(g->store, svc)) != NULL;) {
        TaskStatus status = TASK_STATUS__INIT;
        Change *c = given_change(g);
        status.state = TASK_STATE__RUNNING;
        status.mounts = TASK_STATUS__MOUNTS__STATELESS;
        for (const struct task *t = store_service_tasks(g->store, svc); t != NULL;
             t = store_next_of_service(g->store, t))
            change_report_task(c, t->id, t->node_id, &status);
        apply(c);
    }
    struct respread *respread = respread_new(g->loop, g->store, scheduler, NULL);
    const uint64_t began_ms = loop_now_ms(g->loop), began_ns = metrics_now_ns();
    for (uint64_t last = store_visits(g->store); loop_manual_turn(g->loop, began_ms + 3600000);
         last = store_visits(g->store)) {
        ck_assert_uint_le(store_visits(g->store) - last, TURN_VISITS_MAX);
        ck_assert_uint_lt(loop_now_ms(g->loop) - began_ms, 180000);
    }
    if (getenv("SCALE_NODES") != NULL)
        printf("a sweep: %.1f ms\n", (double)(metrics_now_ns() - began_ns) / 1e6);
    ck_assert_uint_eq(store_task_count(g->store), nodes * TASKS_PER_NODE);
    respread_free(respread);
    end();
}
END_TEST

START_TEST(queries_leave_out_a_service_that_is_too_large)
{
    struct rebalance_plan plan = {0};
    begin(2);
    add_tasks(given_service(g, "huge", 1), 1, REBALANCE_TASKS_MAX + 1);
    uint64_t before = store_visits(g->store);
    ck_assert_uint_eq(ask(the_service(g, "huge"), &plan), 0);
    ck_assert_uint_le(store_visits(g->store) - before, 100);
    ck_assert_uint_eq(plan.n_held, 1);
    ck_assert_ptr_nonnull(strstr(plan.held[0].why, "more than 100000 tasks"));
    rebalance_plan_done(&plan);
    end();
}
END_TEST

START_TEST(ten_times_the_swarm_costs_about_ten_times_as_much)
{
    uint64_t small = place_all(full_size() / 10, 20);
    end();
    uint64_t large = place_all(full_size(), 20);
    ck_assert_uint_le(large, 12 * small);
    ck_assert_uint_le(large, 8 * nodes * TASKS_PER_NODE);
    then_queries_read_one_service("s0");
    end();
}
END_TEST

/* Replaces the tasks of a fifth of the nodes, as the orchestrator would. */
static void lose_nodes(void)
{
    for (size_t i = 0; i < nodes / 5; i++) {
        CLEANUP(freep) char *name = xasprintf("n%zu", i);
        given_node_state(g, name, NODE__STATE__DOWN);
    }
    for (const struct service *svc = store_next_service(g->store, NULL); svc != NULL;
         svc = store_next_service(g->store, svc)) {
        Change *c = given_change(g);
        uint64_t lost = 0;
        for (const struct task *t = store_service_tasks(g->store, svc); t != NULL;
             t = store_next_of_service(g->store, t)) {
            if (store_node(g->store, t->node_id)->o->state != NODE__STATE__DOWN)
                continue;
            change_desire(c, t->id, TASK_STATE__SHUTDOWN, "");
            lost++;
        }
        apply(c);
        add_tasks(svc->id, service_task_count(svc) + 1, lost);
    }
}

START_TEST(a_full_swarm_takes_a_small_service_a_loss_of_nodes_and_a_new_leader)
{
    (void)place_all(full_size(), full_size() / 5);
    then_queries_read_one_service("s0");
    add_tasks(given_service_of(g, mixed(given_spec("small", 3), 15)), 1, 3);
    ck_assert_uint_le(run("a small service"), 100 + nodes / 4);
    ck_assert_uint_eq(tasks_in(TASK_STATE__PENDING), 0);

    lose_nodes();
    size_t lost = tasks_in(TASK_STATE__PENDING);
    ck_assert_uint_gt(lost, nodes * TASKS_PER_NODE / 10);
    ck_assert_uint_le(run("lost nodes"), 12 * lost);
    ck_assert_uint_eq(tasks_in(TASK_STATE__PENDING), 0);

    scheduler_free(scheduler);
    add_tasks(the_service(g, "small")->id, 100, 1);
    scheduler = scheduler_new(g->loop, g->store);
    struct explanation x = {0};
    const struct explain_question q = {.svc = the_service(g, "small")};
    ck_assert(!scheduler_explain(scheduler, &q, &x));
    (void)run("a new leader");
    ck_assert_uint_eq(tasks_in(TASK_STATE__PENDING), 0);
    ck_assert(scheduler_explain(scheduler, &q, &x));
    ck_assert_uint_eq(x.nodes_in_all, nodes);
    explanation_done(&x);
    end();
}
END_TEST

static size_t assigned(const char *service)
{
    return the_service(g, service)->tasks_in_state[TASK_STATE__ASSIGNED];
}

START_TEST(a_small_service_goes_ahead_of_a_backlog_and_large_ones_take_turns)
{
    begin(200);
    struct id small = given_service(g, "small", 2);
    add_services(4, mixed);
    while (assigned("s3") == 0)
        ck_assert(loop_manual_turn(g->loop, UINT64_MAX));
    ck_assert_uint_lt(assigned("s0"), service_task_count(the_service(g, "s0")));
    add_tasks(small, 1, 2);
    size_t proposed = loopback_proposed(g->loopback), before = tasks_in(TASK_STATE__ASSIGNED);
    while (assigned("small") == 0)
        ck_assert(loop_manual_turn(g->loop, UINT64_MAX));
    ck_assert_uint_eq(loopback_proposed(g->loopback), proposed + 1);
    ck_assert_uint_eq(tasks_in(TASK_STATE__ASSIGNED), before + 2);
    end();
}
END_TEST

static const char *last_reason(const char *service)
{
    const struct service *svc = the_service(g, service);
    return store_slot_tasks(g->store, svc, service_task_count(svc))->error;
}

START_TEST(tasks_that_fit_nowhere_cost_next_to_nothing_until_there_is_room)
{
    size_t services = full_size() / 5;
    begin(full_size());
    given_service(g, "other", 1);
    struct id other = given_task(g, "other", 1, TASK_STATE__RUNNING, "n0");
    add_services(services, too_large);
    (void)run("refusing");
    CLEANUP(freep) char *reason = xstrdup(last_reason("s1"));
    ck_assert_ptr_nonnull(strstr(reason, "insufficient resources"));

    scheduler_try_again(scheduler);
    ck_assert_uint_le(run("a report"), 10);
    given_report(g, other, TASK_STATE__FAILED);
    ck_assert_uint_le(run("a task's end"), 10 * services);
    given_node(g, "new");
    ck_assert_uint_le(run("a node joins"), 10 * services);
    given_resources(g, "new", 10, GIB);
    ck_assert_uint_le(run("room for two"), 10 * services + nodes);
    ck_assert_uint_eq(assigned("s0"), 2);
    ck_assert_str_eq(last_reason("s1"), reason);

    given_wait(g, 2000 + nodes * TASKS_PER_NODE);
    CLEANUP(freep)
    char *updated = xasprintf("no suitable node (insufficient resources on %zu nodes)", nodes + 1);
    ck_assert_str_eq(last_reason("s1"), updated);
    ck_assert(!loop_manual_turn(g->loop, UINT64_MAX));
    end();
}
END_TEST

START_TEST(a_global_task_that_waits_is_retried_only_for_its_own_node)
{
    begin(200);
    given_service_of(g, too_large(given_spec("global", 0), 0));
    for (size_t i = 0; i < nodes; i++) {
        CLEANUP(freep) char *name = xasprintf("n%zu", i);
        given_task(g, "global", 0, TASK_STATE__PENDING, name);
    }
    (void)run("refusing");
    given_resources(g, "n7", 5, GIB);
    ck_assert_uint_le(run("one node grows"), 50);
    ck_assert_uint_eq(assigned("global"), 1);
    end();
}
END_TEST

START_TEST(a_step_of_an_update_does_not_walk_the_service)
{
    (void)place_all(100, 1);
    given_update_service(g, reserving(given_spec("s0", nodes * TASKS_PER_NODE), 0.002, 0));
    Change *c = given_change(g);
    change_create_task(c, &(struct new_task){.id = id_new(g->loop),
                                             .service_id = the_service(g, "s0")->id,
                                             .slot = 77,
                                             .state = TASK_STATE__PENDING,
                                             .desired = TASK_STATE__READY});
    apply(c);
    ck_assert_uint_le(run("a successor"), 100 + nodes);
    const struct task *old = store_slot_tasks(g->store, the_service(g, "s0"), 77);
    ck_assert(id_equal(store_next_of_slot(g->store, old)->node_id, old->node_id));
    end();
}
END_TEST

START_TEST(a_failed_change_loses_neither_tasks_nor_reasons)
{
    begin(20);
    add_services(2, too_large);
    add_tasks(given_service(g, "web", 10), 1, 10);
    loopback_fail(g->loopback, ERR_NOT_LEADER);
    given_wait(g, 1000);
    loopback_fail(g->loopback, 0);
    given_wait(g, 1000);
    ck_assert_uint_eq(assigned("web"), 10);
    ck_assert_str_eq(last_reason("s1"), "no suitable node (insufficient resources on 20 nodes)");
    end();
}
END_TEST

UNIT_MAIN("manager/scheduler/scale", ten_times_the_swarm_costs_about_ten_times_as_much,
          a_full_swarm_takes_a_small_service_a_loss_of_nodes_and_a_new_leader,
          a_sweep_for_piled_replicas_is_bounded_and_ends,
          a_small_service_goes_ahead_of_a_backlog_and_large_ones_take_turns,
          tasks_that_fit_nowhere_cost_next_to_nothing_until_there_is_room,
          a_global_task_that_waits_is_retried_only_for_its_own_node,
          a_step_of_an_update_does_not_walk_the_service,
          queries_leave_out_a_service_that_is_too_large,
          a_failed_change_loses_neither_tasks_nor_reasons)
