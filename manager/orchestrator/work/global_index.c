/* global_index.c - see global_index.h. */
#include "manager/orchestrator/work/global_index.h"

#include "common/mem.h"

#define ENTRIES_PER_VISIT 32 /* they lie side by side */

struct entry {
    struct id service_id, task_id;
};

struct on_node {
    struct entry *v;
    size_t n, cap;
};

static void on_node_free(void *p)
{
    struct on_node *on = p;
    if (on != NULL)
        free(on->v);
    free(on);
}

void global_index_clear(struct global_index *x)
{
    map_done(&x->nodes, on_node_free);
}

static void add(struct on_node *on, struct id service_id, struct id task_id)
{
    if (on->n == on->cap) {
        on->cap = on->cap == 0 ? 4 : 2 * on->cap;
        on->v = xreallocarray(on->v, on->cap, sizeof(*on->v));
    }
    on->v[on->n++] = (struct entry){.service_id = service_id, .task_id = task_id};
}

static void drop(struct on_node *on, struct id task_id)
{
    for (size_t i = 0; i < on->n; i++) {
        if (id_equal(on->v[i].task_id, task_id)) {
            on->v[i] = on->v[--on->n];
            return;
        }
    }
}

void global_index_on_event(struct global_index *x, const struct store_event *e)
{
    if (e->kind == OBJECT_KIND__OBJECT_NODE && e->type == STORE_REMOVED)
        on_node_free(map_del(&x->nodes, e->id.b, ID_BYTES));
    if (e->kind != OBJECT_KIND__OBJECT_TASK || e->slot != 0 ||
        (e->type == STORE_UPDATED && (e->changed & CHANGED_NODE) == 0))
        return;
    struct on_node *on = map_get(&x->nodes, e->node_id.b, ID_BYTES);
    if (on != NULL && e->type == STORE_REMOVED)
        drop(on, e->id);
    else if (on != NULL)
        add(on, e->service_id, e->id);
}

static struct on_node *read_node(const struct store *s, struct id node_id)
{
    struct on_node *on = xcalloc(1, sizeof(*on));
    for (const struct task *t = store_tasks_on(s, node_id); t != NULL; t = store_next_of_node(s, t))
        if (t->slot == 0)
            add(on, t->spec->service_id, t->id);
    return on;
}

static int compare_by_age(const void *a, const void *b)
{
    const struct task *x = *(const struct task *const *)a, *y = *(const struct task *const *)b;
    if (x->created_at_ns != y->created_at_ns)
        return x->created_at_ns < y->created_at_ns ? -1 : 1;
    return id_compare(x->id, y->id);
}

void global_index_gather(struct global_index *x, const struct store *s, struct cell *cell)
{
    struct id node_id = cell->key.node_id;
    struct on_node *on = map_get(&x->nodes, node_id.b, ID_BYTES);
    bool is_indexed = on != NULL;
    if (!is_indexed)
        on = read_node(s, node_id);
    store_add_visits(s, on->n / ENTRIES_PER_VISIT);
    for (size_t i = 0; i < on->n; i++)
        if (id_equal(on->v[i].service_id, cell->svc->id))
            cell_add(cell, store_task(s, on->v[i].task_id));
    if (cell->n > 1)
        qsort(cell->tasks, cell->n, sizeof(*cell->tasks), compare_by_age);
    if (is_indexed)
        return;
    if (store_node(s, node_id) != NULL)
        (void)map_set(&x->nodes, node_id.b, ID_BYTES, on);
    else
        on_node_free(on); /* no event would remove it */
}
