/* service_counter.c - see service_counter.h. */
#include "manager/rules/service_counter.h"

#include "common/map.h"
#include "common/mem.h"
#include "manager/store/job.h"

/* Tasks on nodes that are down: some 20 ms. More are there only while they are being replaced. */
#define WALK_TASKS_MAX 30000u

struct service_counter {
    const struct store *store;
    size_t walked; /* tasks of the services that were asked about */
    bool has_counted_nodes;
    bool has_down_node;
    size_t on_down_nodes; /* tasks of those that have wanted replicas */
    bool has_sums;
    struct map deductions; /* service id -> struct service_counts */
};

struct service_counter *service_counter_new(const struct store *s)
{
    struct service_counter *c = xcalloc(1, sizeof(*c));
    c->store = s;
    map_init(&c->deductions, 0);
    return c;
}

void service_counter_free(struct service_counter *c)
{
    if (c == NULL)
        return;
    map_done(&c->deductions, free);
    free(c);
}

static bool has_replicas_to_deduct(const struct node *n)
{
    return n->o->state == NODE__STATE__DOWN && n->replicas_wanted > 0;
}

static void count_nodes(struct service_counter *c)
{
    const struct store *s = c->store;
    for (const struct node *n = NULL;
         !c->has_counted_nodes && (n = store_next_node(s, n)) != NULL;) {
        c->has_down_node = c->has_down_node || n->o->state == NODE__STATE__DOWN;
        c->on_down_nodes += has_replicas_to_deduct(n) ? node_task_count(n) : 0;
    }
    c->has_counted_nodes = true;
}

static bool is_walk_cheaper(struct service_counter *c, const struct service *svc)
{
    if (c->walked <= store_node_count(c->store))
        return true;
    count_nodes(c);
    if (spec_is_global(svc->o->spec)) /* the sums leave these out */
        return c->has_down_node;
    return !c->has_sums && c->walked <= c->on_down_nodes && c->walked <= WALK_TASKS_MAX;
}

static void add_node(struct service_counter *c, const struct node *n)
{
    const struct store *s = c->store;
    for (const struct task *t = store_node_tasks(s, n); t != NULL; t = store_next_of_node(s, t)) {
        struct service_counts less = task_deduction(s, t);
        if (t->slot == 0 || (less.wanted == 0 && less.running == 0))
            continue;
        struct service_counts *sum =
            map_get_or_add(&c->deductions, t->spec->service_id.b, ID_BYTES, sizeof(*sum));
        sum->wanted += less.wanted;
        sum->running += less.running;
    }
}

/* The store may have changed since the sums were made. */
static uint32_t deduct(uint32_t count, uint32_t less)
{
    return count > less ? count - less : 0;
}

struct service_counts service_counter_get(struct service_counter *c, const struct service *svc)
{
    c->walked += service_task_count(svc);
    if (is_walk_cheaper(c, svc))
        return service_counts(c->store, svc);
    c->has_sums = c->has_sums || c->on_down_nodes > WALK_TASKS_MAX;
    for (const struct node *n = NULL; !c->has_sums && (n = store_next_node(c->store, n)) != NULL;)
        if (has_replicas_to_deduct(n))
            add_node(c, n);
    c->has_sums = true;
    const struct service_counts *less = map_get(&c->deductions, svc->id.b, ID_BYTES);
    return (struct service_counts){
        .wanted = deduct(svc->tasks_wanted, less != NULL ? less->wanted : 0),
        .running = deduct(svc->tasks_running, less != NULL ? less->running : 0)};
}
