/* size_test.c - what requests cost in a large swarm, in store_visits() per turn of the loop.
 * SCALE_SERVICES sets the size, for profiling. */
#include "tests/lib/many.h"
#include "tests/unit/manager/api/two_managers.h"

#define REPLICAS 1000

struct meter {
    uv_check_t check;
    const struct store *store;
    uint64_t before, most;
};

static void on_turn(uv_check_t *check)
{
    struct meter *m = CONTAINER_OF(check, struct meter, check);
    uint64_t visits = store_visits(m->store) - m->before;
    m->before += visits;
    m->most = visits > m->most ? visits : m->most;
}

static uint64_t most_in_a_turn(struct world *w, const char *method, const char *target,
                               const char *body)
{
    struct meter m = {.store = w->store, .before = store_visits(w->store)};
    uv_check_init(&w->uv, &m.check);
    uv_check_start(&m.check, on_turn);
    ask(w, 0, method, target, body);
    uv_close((uv_handle_t *)&m.check, NULL);
    uv_run(&w->uv, UV_RUN_NOWAIT);
    ck_assert_msg(w->status / 100 == 2, "%s: %s", target, buf_str(&w->body));
    return m.most;
}

static size_t count_tasks(struct world *w)
{
    size_t n = 0;
    for (const char *at = buf_str(&w->body); (at = strstr(at, "\"ServiceID\"")) != NULL; at++)
        n++;
    return n;
}

/* Services s0, s1, ... on five nodes for each, and "small" with three tasks. */
static struct world *given_large_swarm(size_t services)
{
    struct world *w = given_two_managers();
    struct given *g = given_new();
    CLEANUP(freep) struct id *nodes = given_many_nodes(g, 5 * services);
    for (size_t i = 0; i < services; i++) {
        CLEANUP(freep) char *name = xasprintf("s%zu", i);
        given_many_tasks(g, given_service(g, name, REPLICAS), REPLICAS, nodes, 5 * services);
    }
    given_many_tasks(g, given_service(g, "small", 3), 3, nodes, 3);
    given_network(g, "unused", "10.16.0.0/24");
    given_node_state(g, "many-9", NODE__STATE__DOWN);
    CLEANUP(buf_done) struct buf snapshot = {0};
    struct frozen *f = store_freeze(g->store);
    frozen_encode(f, &snapshot);
    frozen_unref(f);
    given_free(g);
    ask(w, 0, "GET", "/nodes", NULL); /* the cluster is applied */
    struct err e = {0};
    ck_assert_msg(store_restore(w->store, snapshot.data, snapshot.len, &e) == 0, "%s", e.msg);
    return w;
}

START_TEST(no_request_walks_all_tasks_in_one_turn)
{
    const char *text = getenv("SCALE_SERVICES");
    size_t services = text != NULL ? strtoul(text, NULL, 10) : 40;
    size_t nodes = 5 * services;
    struct world *w = given_large_swarm(services);

    const char *web = "{\"Name\":\"web\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"a\"}}}";
    ck_assert_uint_lt(most_in_a_turn(w, "POST", "/services/create", web), 50);
    ck_assert_uint_lt(most_in_a_turn(w, "GET", "/tasks?filters={\"service\":[\"small\"]}", NULL),
                      50);
    ck_assert_uint_eq(count_tasks(w), 3);
    ck_assert_uint_lt(most_in_a_turn(w, "GET", "/services?status=1", NULL), 15 * nodes);
    ck_assert_ptr_nonnull(strstr(buf_str(&w->body), "\"DesiredTasks\":1000"));
    ck_assert_uint_lt(most_in_a_turn(w, "GET", "/networks/unused?status=1", NULL), 5 * nodes);
    ck_assert_uint_lt(most_in_a_turn(w, "GET", "/tasks?filters={\"node\":[\"many-7\"]}", NULL),
                      (2 * nodes) + 2000);
    ck_assert_uint_ge(count_tasks(w), services);
    ck_assert_uint_lt(most_in_a_turn(w, "GET", "/tasks?filters={\"name\":[\"s7.\"]}", NULL), 15000);
    ck_assert_uint_eq(count_tasks(w), REPLICAS);
    done(w);
}
END_TEST

UNIT_MAIN("manager/api/size", no_request_walks_all_tasks_in_one_turn)
