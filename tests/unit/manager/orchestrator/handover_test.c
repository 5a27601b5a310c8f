/* handover_test.c - tests manager/orchestrator/decisions/handover.c, with
 * manager/scheduler/successors.c. */
#include "tests/lib/unit.h"

#include "manager/rules/rollout.h"
#include "model/spec/spec_json.h"
#include "proto/message.h"
#include "tests/unit/manager/orchestrator/leading.h"

enum room { FREE, HOST_PORT, RESERVATION, MAX_REPLICAS, ROOMS };

struct shape {
    enum room room; /* what leaves no room for a second task on a node */
    bool is_global, starts_first;
    uint64_t replicas, parallelism;
    uint32_t port;
};

static ServiceSpec *spec_of(const char *name, const char *image, struct shape shape)
{
    ServiceSpec *spec = given_spec(name, shape.is_global ? 0 : shape.replicas);
    TaskSpec *task = spec->task;
    field_set(&task->container->image, image);
    spec->mode = shape.is_global ? SERVICE_SPEC__MODE__GLOBAL : SERVICE_SPEC__MODE__REPLICATED;
    spec->update = SPEC_HEAP(UpdateConfig, update_config);
    spec->update->parallelism = shape.parallelism;
    spec->update->order =
        shape.starts_first ? UPDATE_CONFIG__ORDER__START_FIRST : UPDATE_CONFIG__ORDER__STOP_FIRST;
    spec->rollback = message_copy(&spec->update->base);
    if (shape.room == HOST_PORT) {
        task->host_ports = xcalloc(1, sizeof(PortConfig *));
        PortConfig *p = task->host_ports[task->n_host_ports++] = SPEC_HEAP(PortConfig, port_config);
        p->mode = PORT_CONFIG__MODE__HOST;
        p->target_port = p->published_port = shape.port != 0 ? shape.port : 80;
    } else if (shape.room == RESERVATION) {
        task->reservations = SPEC_HEAP(Resources, resources);
        task->reservations->nano_cpus = INT64_C(3000000000); /* of 4 CPUs */
    } else if (shape.room == MAX_REPLICAS && !shape.is_global) {
        task->placement = SPEC_HEAP(Placement, placement);
        task->placement->max_replicas = 1;
    }
    return spec;
}

/* Every combination, for one replica. */
#define SHAPES (ROOMS * 4)
static struct shape shape_number(unsigned i)
{
    return (struct shape){.room = (enum room)(i / 4),
                          .is_global = (i & 1U) != 0,
                          .starts_first = (i & 2U) != 0,
                          .replicas = 1,
                          .parallelism = 1};
}

struct world {
    struct given *g;
    struct leader leader;
};

static struct world world_with(const char *nodes, struct shape shape)
{
    struct given *g = given_new();
    for (; *nodes != '\0'; nodes++)
        given_node(g, (char[]){*nodes, '\0'});
    given_service_of(g, spec_of("web", "one", shape));
    struct world w = {.g = g, .leader = leader_of(g)};
    lead_for(g, 300);
    return w;
}

static void world_done(struct world *w)
{
    leader_done(&w->leader);
    given_free(w->g);
}

/* How many tasks of the image are wanted and in `state`; `ret` is one of them, unless NULL. */
static unsigned count(struct given *g, const char *image, TaskState state, struct id *ret)
{
    unsigned n = 0;
    for (const struct task *t = store_next_task(g->store, NULL); t != NULL;
         t = store_next_task(g->store, t)) {
        if (t->desired > TASK_STATE__RUNNING || task_state(t) != state ||
            strcmp(t->spec->spec->container->image, image) != 0)
            continue;
        n++;
        if (ret != NULL)
            *ret = t->id;
    }
    return n;
}

static unsigned serving(struct given *g, const char *image)
{
    return count(g, image, TASK_STATE__RUNNING, NULL);
}

static struct id the_assigned(struct given *g, const char *image)
{
    struct id id = {0};
    given_wait(g, 200);
    ck_assert_uint_eq(count(g, image, TASK_STATE__ASSIGNED, &id), 1);
    return id;
}

static UpdateStatus__State state_of(struct given *g)
{
    return rollout_state(the_service(g, "web")->o);
}

START_TEST(the_old_task_serves_while_the_image_is_pulled_and_then_the_update_completes)
{
    for (unsigned i = 0; i < SHAPES; i++) {
        struct shape shape = shape_number(i);
        struct world w = world_with("a", shape);
        given_update_service(w.g, spec_of("web", "two", shape));
        given_report(w.g, the_assigned(w.g, "two"), TASK_STATE__PREPARING);
        given_wait(w.g, 120000);
        leader_done(&w.leader);
        w.leader = leader_of(w.g);
        given_wait(w.g, 200);
        ck_assert_msg(serving(w.g, "one") == 1, "shape %u", i);

        bool may_overlap = shape.starts_first && (shape.room == FREE || shape.room == MAX_REPLICAS);
        for (int step = 0; step < 130; step++) {
            agents_work(w.g);
            ck_assert(may_overlap ||
                      the_service(w.g, "web")->tasks_in_state[TASK_STATE__RUNNING] < 2);
            ck_assert(!may_overlap || serving(w.g, "one") + serving(w.g, "two") > 0);
        }
        ck_assert_msg(state_of(w.g) == UPDATE_STATUS__STATE__COMPLETED, "shape %u", i);
        ck_assert_uint_eq(serving(w.g, "two"), 1);
        ck_assert_uint_eq(store_task_count(w.g->store), 2);
        world_done(&w);
    }
}
END_TEST

START_TEST(a_pull_that_fails_pauses_or_rolls_back_and_the_old_task_never_stops)
{
    for (unsigned i = 0; i < 2 * SHAPES; i++) {
        struct shape shape = shape_number(i / 2);
        bool goes_back = i % 2 == 1;
        struct world w = world_with("a", shape);
        struct id old = {0}, now = {0};
        ck_assert_uint_eq(count(w.g, "one", TASK_STATE__RUNNING, &old), 1);
        ServiceSpec *spec = spec_of("web", "typo", shape);
        if (goes_back)
            spec->update->failure_action = UPDATE_CONFIG__FAILURE_ACTION__ROLLBACK;
        given_update_service(w.g, spec);
        given_report(w.g, the_assigned(w.g, "typo"), TASK_STATE__REJECTED);
        lead_for(w.g, 6000);
        ck_assert_int_eq(state_of(w.g), goes_back ? UPDATE_STATUS__STATE__ROLLBACK_COMPLETED
                                                  : UPDATE_STATUS__STATE__PAUSED);
        ck_assert_uint_eq(count(w.g, "one", TASK_STATE__RUNNING, &now), 1);
        ck_assert(id_equal(now, old));
        world_done(&w);
    }
}
END_TEST

START_TEST(slots_that_serve_nobody_pass_a_held_successor_one_batch_at_a_time)
{
    struct shape shape = {.replicas = 1, .parallelism = 1};
    struct world w = world_with("a", shape);
    shape.replicas = 4;
    given_update_service(w.g, spec_of("web", "one", shape));
    given_wait(w.g, 200);
    struct id old[5];
    for (uint64_t slot = 2; slot <= 4; slot++) {
        old[slot] = task_in(w.g, "web", slot);
        given_report(w.g, old[slot], TASK_STATE__STARTING);
    }
    given_update_service(w.g, spec_of("web", "two", shape));
    struct id held = the_assigned(w.g, "two");
    uint64_t first = store_task(w.g->store, held)->slot;
    ck_assert_uint_ne(first, 1);

    /* Its old task serves now, and may not be stopped while two other slots are out. */
    given_report(w.g, old[first], TASK_STATE__RUNNING);
    given_report(w.g, held, TASK_STATE__READY);
    ck_assert_uint_ne(store_task(w.g->store, the_assigned(w.g, "two"))->slot, 1);
    ck_assert_uint_eq(serving(w.g, "one"), 2);
    ck_assert_uint_eq(count(w.g, "one", TASK_STATE__STARTING, NULL), 2);

    /* With no slot out, the held successors count again. */
    for (uint64_t slot = 2; slot <= 4; slot++)
        if (slot != first)
            given_report(w.g, old[slot], TASK_STATE__RUNNING);
    given_wait(w.g, 200);
    ck_assert_uint_eq(store_task_count(w.g->store), 4 + 2);
    ck_assert_uint_eq(serving(w.g, "one"), 3);
    lead_for(w.g, 7000);
    ck_assert_int_eq(state_of(w.g), UPDATE_STATUS__STATE__COMPLETED);
    world_done(&w);
}
END_TEST

START_TEST(start_first_waits_for_room_that_another_slot_will_free)
{
    for (enum room room = HOST_PORT; room <= RESERVATION; room++) {
        struct shape shape = {.room = room, .starts_first = true, .replicas = 2, .parallelism = 2};
        struct world w = world_with("abc", shape);
        given_update_service(w.g, spec_of("web", "two", shape));
        for (int step = 0; step < 30; step++) {
            agents_work(w.g);
            ck_assert_uint_ge(serving(w.g, "one") + serving(w.g, "two"), 2);
        }
        ck_assert_uint_eq(serving(w.g, "two"), 2);
        world_done(&w);
    }
}
END_TEST

static void then_each_node_runs(struct given *g, uint64_t count)
{
    for (const struct node *n = store_next_node(g->store, NULL); n != NULL;
         n = store_next_node(g->store, n)) {
        unsigned running = 0;
        for (const struct task *t = store_node_tasks(g->store, n); t != NULL;
             t = store_next_of_node(g->store, t))
            running += task_runs_well(t);
        ck_assert_uint_eq(running, count);
    }
}

START_TEST(start_first_leaves_an_even_service_even)
{
    for (unsigned i = 0; i < 32; i++) {
        const char *nodes = (i & 1U) != 0 ? "ab" : "abc";
        uint64_t each = (i & 2U) != 0 ? 1 : 2;
        struct shape shape = {
            .starts_first = true, .replicas = each * strlen(nodes), .parallelism = i / 8};
        struct world w = world_with(nodes, shape);
        for (char image[] = "a"; image[0] < 'd'; image[0]++) {
            ServiceSpec *spec = spec_of("web", image, shape);
            if ((i & 4U) != 0) { /* then successors are held until they have room */
                spec->task->reservations = SPEC_HEAP(Resources, resources);
                spec->task->reservations->nano_cpus = 1000000;
            }
            given_update_service(w.g, spec);
            lead_for(w.g, 15000);
            ck_assert_uint_eq(serving(w.g, image), shape.replicas);
            then_each_node_runs(w.g, each);
        }
        world_done(&w);
    }
}
END_TEST

START_TEST(a_slot_whose_successor_starts_slowly_counts_once)
{
    struct shape shape = {.starts_first = true, .replicas = 6, .parallelism = 3};
    struct world w = world_with("ab", shape);
    given_update_service(w.g, spec_of("web", "two", shape));
    for (int step = 0; step < 300; step++) {
        given_wait(w.g, 50);
        for (uint64_t slot = 1; slot <= shape.replicas; slot++) {
            const struct task *t = store_task(w.g->store, task_in(w.g, "web", slot));
            if (slot != 1 && slot != 3 && t->state == TASK_STATE__ASSIGNED)
                given_report(w.g, t->id, TASK_STATE__RUNNING);
        }
    }
    ck_assert_uint_eq(serving(w.g, "two"), 4);
    lead_for(w.g, 1000);
    then_each_node_runs(w.g, 3);
    world_done(&w);
}
END_TEST

START_TEST(an_update_of_all_at_once_spreads_as_if_the_old_tasks_had_stopped)
{
    struct shape shape = {.replicas = 6};
    struct world w = world_with("a", shape);
    given_node(w.g, "b");
    given_node(w.g, "c");
    given_update_service(w.g, spec_of("web", "two", shape));
    lead_for(w.g, 1000);
    then_each_node_runs(w.g, 2);
    world_done(&w);
}
END_TEST

START_TEST(two_services_swap_their_host_ports_once_both_have_their_images)
{
    struct shape low = {.room = HOST_PORT, .replicas = 1, .parallelism = 1, .port = 80}, high = low;
    high.port = 81;
    struct world w = world_with("a", low);
    given_service_of(w.g, spec_of("api", "api-one", high));
    lead_for(w.g, 300);
    given_update_service(w.g, spec_of("web", "two", high));
    given_wait(w.g, 500);
    given_update_service(w.g, spec_of("api", "api-two", low));
    struct id late = the_assigned(w.g, "api-two");
    given_report(w.g, the_assigned(w.g, "two"), TASK_STATE__READY);
    given_wait(w.g, 1000);
    ck_assert_uint_eq(serving(w.g, "one") + serving(w.g, "api-one"), 2);
    given_report(w.g, late, TASK_STATE__READY);
    lead_for(w.g, 1500);
    ck_assert_uint_eq(serving(w.g, "two") + serving(w.g, "api-two"), 2);
    world_done(&w);
}
END_TEST

/* Runs the update of web to its end, while at least `least` tasks serve. */
static void then_completes(struct world *w, unsigned least, unsigned in_the_end)
{
    for (int step = 0; step < 300; step++) {
        agents_work(w->g);
        ck_assert_uint_ge(serving(w->g, "one") + serving(w->g, "two"), least);
    }
    CLEANUP(freep) char *tasks = tasks_text(w->g);
    ck_assert_msg(state_of(w->g) == UPDATE_STATUS__STATE__COMPLETED, "%s", tasks);
    ck_assert_uint_eq(serving(w->g, "two"), in_the_end);
    world_done(w);
}

static ServiceSpec *on_network(ServiceSpec *spec, struct id network)
{
    spec->endpoint_mode = SERVICE_SPEC__ENDPOINT_MODE__DNSRR;
    given_attached(spec, network);
    return spec;
}

START_TEST(on_a_full_network_one_old_task_at_a_time_gives_its_address_to_its_successor)
{
    for (unsigned i = 0; i < 12; i++) {
        /* The network has 5 addresses: one is spare, none is, or another task waits for one. */
        struct shape shape = {
            .starts_first = i % 2 == 1, .parallelism = 1 + i / 2 % 2, .replicas = 4 + i / 4};
        struct given *g = given_new();
        given_node(g, "a");
        struct id network = given_network(g, "small", "10.0.1.0/29");
        given_service_of(g, on_network(spec_of("web", "one", shape), network));
        struct world w = {.g = g, .leader = leader_of(g)};
        lead_for(g, 300);
        unsigned before = serving(g, "one");
        ck_assert_uint_eq(before, shape.replicas == 4 ? 4 : 5);
        given_update_service(g, on_network(spec_of("web", "two", shape), network));
        then_completes(&w, shape.starts_first ? 4 : before - (unsigned)shape.parallelism, before);
    }
}
END_TEST

START_TEST(added_replicas_that_need_the_room_of_old_tasks_hold_up_no_update)
{
    struct shape shape = {.room = RESERVATION, .replicas = 2, .parallelism = 1};
    struct world w = world_with("ab", shape);
    shape.replicas = 4;
    ServiceSpec *spec = spec_of("web", "two", shape);
    spec->task->reservations->nano_cpus = INT64_C(2000000000);
    given_update_service(w.g, spec);
    then_completes(&w, 1, 4);
}
END_TEST

START_TEST(a_task_whose_node_the_new_spec_excludes_waits_until_the_others_have_made_room)
{
    for (const char *node = "ab"; *node != '\0'; node++) {
        struct shape shape = {.room = RESERVATION, .replicas = 2, .parallelism = 1};
        struct world w = world_with("ab", shape);
        ServiceSpec *spec = spec_of("web", "two", shape);
        spec->task->reservations->nano_cpus = INT64_C(2000000000);
        Placement *p = spec->task->placement = SPEC_HEAP(Placement, placement);
        p->constraints = xcalloc(1, sizeof(*p->constraints));
        p->constraints[p->n_constraints++] = xasprintf("node.hostname==%c", *node);
        given_update_service(w.g, spec);
        then_completes(&w, 1, 2);
    }
}
END_TEST

START_TEST(a_slot_that_has_had_no_room_since_its_node_went_down_holds_up_no_update)
{
    for (unsigned i = 0; i < 3 * 3 * 2; i++) {
        struct shape shape = {.room = (enum room)(HOST_PORT + i / 6),
                              .starts_first = i % 2 == 1,
                              .replicas = 3,
                              .parallelism = 1};
        struct world w = world_with("abc", shape);
        given_node_state(w.g, (char[]){(char)('a' + i / 2 % 3), '\0'}, NODE__STATE__DOWN);
        lead_for(w.g, 300);
        given_update_service(w.g, spec_of("web", "two", shape));
        then_completes(&w, 2, 2);
    }
}
END_TEST

static void then_waiting_member_goes_first(bool is_removed)
{
    const struct shape shape = {.room = HOST_PORT, .replicas = 3, .parallelism = 1};
    struct world w = world_with("abc", shape);
    given_node_state(w.g, "b", NODE__STATE__DOWN);
    lead_for(w.g, 300);
    if (is_removed) {
        Change *c = given_change(w.g);
        change_remove_node(c, the_node(w.g, "b")->id);
        given_update(w.g, c);
        lead_for(w.g, 300);
    }
    ServiceSpec *spec = spec_of("web", "two", shape);
    field_set(&spec->task->container->hostname, "member-{{.Task.Slot}}");
    given_update_service(w.g, spec);
    size_t n_new = 0;
    for (int ms = 0; n_new == 0 && ms < 1000; ms++) {
        given_wait(w.g, 1);
        for (const struct task *t = NULL; (t = store_next_task(w.g->store, t)) != NULL;)
            n_new += t->spec == the_service(w.g, "web")->spec;
    }
    ck_assert_uint_gt(n_new, 0);
    for (const struct task *t = NULL; (t = store_next_task(w.g->store, t)) != NULL;)
        if (t->desired <= TASK_STATE__RUNNING && t->state < TASK_STATE__ASSIGNED)
            ck_assert_int_eq(t->spec == the_service(w.g, "web")->spec, is_removed);
    then_completes(&w, 1, 2); /* one of the two that are left serves throughout */
}

START_TEST(a_waiting_member_gets_the_new_spec_first_only_if_its_node_was_removed)
{
    then_waiting_member_goes_first(true);
    then_waiting_member_goes_first(false);
}
END_TEST

START_TEST(an_update_of_which_no_task_finds_room_does_not_complete)
{
    struct shape shape = {.replicas = 2, .parallelism = 1};
    struct world w = world_with("", shape);
    given_update_service(w.g, spec_of("web", "two", shape));
    given_wait(w.g, 590000);
    ck_assert_int_eq(state_of(w.g), UPDATE_STATUS__STATE__UPDATING);
    given_wait(w.g, 20000);
    ck_assert_int_eq(state_of(w.g), UPDATE_STATUS__STATE__PAUSED);
    world_done(&w);
}
END_TEST

START_TEST(an_update_is_not_monitored_for_the_hour_that_a_slow_check_needs_to_fail)
{
    struct shape shape = {.replicas = 1, .parallelism = 1};
    struct world w = world_with("a", shape);
    ServiceSpec *spec = spec_of("web", "two", shape);
    spec->task->container->health = SPEC_HEAP(HealthConfig, health_config);
    spec->task->container->health->interval_ns = INT64_C(1200000000000);
    given_update_service(w.g, spec);
    then_completes(&w, 0, 1);
}
END_TEST

START_TEST(an_update_does_not_wait_for_the_next_run_of_periodic_work)
{
    struct shape shape = {.replicas = 2, .parallelism = 1};
    struct world w = world_with("a", shape);
    ServiceSpec *spec = spec_of("web", "two", shape);
    spec->task->restart = SPEC_HEAP(RestartPolicy, restart_policy);
    spec->task->restart->has_delay = true;
    spec->task->restart->delay_ns = INT64_C(3600000000000);
    given_update_service(w.g, spec);
    unsigned runs = 0;
    for (int step = 0; step < 200; step++) {
        struct id task;
        agents_work(w.g);
        if (count(w.g, "two", TASK_STATE__RUNNING, &task) == 0)
            continue;
        given_report(w.g, task, TASK_STATE__COMPLETE);
        runs++;
    }
    ck_assert_uint_eq(runs, 2);
    then_completes(&w, 0, 0);
}
END_TEST

UNIT_MAIN("manager/orchestrator/handover",
          the_old_task_serves_while_the_image_is_pulled_and_then_the_update_completes,
          a_pull_that_fails_pauses_or_rolls_back_and_the_old_task_never_stops,
          slots_that_serve_nobody_pass_a_held_successor_one_batch_at_a_time,
          start_first_waits_for_room_that_another_slot_will_free,
          an_update_of_all_at_once_spreads_as_if_the_old_tasks_had_stopped,
          start_first_leaves_an_even_service_even, a_slot_whose_successor_starts_slowly_counts_once,
          two_services_swap_their_host_ports_once_both_have_their_images,
          on_a_full_network_one_old_task_at_a_time_gives_its_address_to_its_successor,
          added_replicas_that_need_the_room_of_old_tasks_hold_up_no_update,
          a_task_whose_node_the_new_spec_excludes_waits_until_the_others_have_made_room,
          a_waiting_member_gets_the_new_spec_first_only_if_its_node_was_removed,
          a_slot_that_has_had_no_room_since_its_node_went_down_holds_up_no_update,
          an_update_of_which_no_task_finds_room_does_not_complete,
          an_update_does_not_wait_for_the_next_run_of_periodic_work,
          an_update_is_not_monitored_for_the_hour_that_a_slow_check_needs_to_fail)
