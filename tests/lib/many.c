/* many.c - see many.h. */
#include "tests/lib/many.h"

#include "common/loop.h"
#include "common/mem.h"
#include "proto/message.h"

#define TASKS_PER_CHANGE 5000

struct id *given_many_nodes(struct given *g, size_t n)
{
    struct id *ids = xcalloc(n, sizeof(*ids));
    for (size_t i = 0; i < n; i++) {
        CLEANUP(freep) char *name = xasprintf("many-%zu", store_node_count(g->store));
        ids[i] = given_node(g, name);
    }
    return ids;
}

void given_many_tasks(struct given *g, struct id service, uint64_t n, const struct id *nodes,
                      size_t n_nodes)
{
    for (uint64_t slot = 1; slot <= n;) {
        Change *c = given_change(g);
        for (size_t i = 0; i < TASKS_PER_CHANGE && slot <= n; i++, slot++) {
            struct new_task t = {.id = id_new(g->loop),
                                 .service_id = service,
                                 .slot = slot,
                                 .state = n_nodes > 0 ? TASK_STATE__RUNNING : TASK_STATE__NEW,
                                 .desired = TASK_STATE__RUNNING};
            if (n_nodes > 0)
                t.node_id = nodes[slot % n_nodes];
            change_create_task(c, &t);
        }
        given_update(g, c);
    }
}

struct id given_ingress_at(struct given *g, const char *subnet)
{
    struct id plain = given_network(g, "ingress", subnet);
    struct id id = id_new(g->loop);
    Resource *r = message_copy(&store_resource(g->store, plain)->o->base);
    r->network->ingress = true;
    field_set_id(&r->id, id);
    Change *c = given_change(g);
    change_remove_resource(c, plain);
    given_update(g, c);
    c = given_change(g);
    change_put_resource(c, r);
    given_update(g, c);
    return id;
}

struct counted_work given_counted_wait(struct given *g, uint64_t ms)
{
    struct counted_work work = {0};
    uint64_t until_ms = loop_now_ms(g->loop) + ms;
    uint64_t before = store_visits(g->store);
    while (loop_manual_turn(g->loop, until_ms)) {
        uint64_t visits = store_visits(g->store) - before;
        before += visits;
        work.total += visits;
        work.most_in_a_turn = visits > work.most_in_a_turn ? visits : work.most_in_a_turn;
    }
    return work;
}
