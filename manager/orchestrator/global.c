/* global.c - see global.h. */
#include "manager/orchestrator/global.h"

#include <string.h>

#include "common/mem.h"
#include "manager/orchestrator/job.h"
#include "manager/orchestrator/node_fit.h"
#include "manager/orchestrator/outage.h"
#include "manager/orchestrator/update.h"
#include "manager/store/rules/job.h"
#include "manager/store/rules/rollout.h"
#include "manager/store/volumes/volume_pause.h"

/* Who asks for this wants no node to fit: `swarm stack stop` does. */
#define STOPPED "node.id==stopped"

/* What an open update means for the nodes that the proven spec had, and the new one excludes. */
enum excluded {
    EXCLUDED_STOP,
    EXCLUDED_SERVE_ON, /* until the update has completed: it starts first */
    EXCLUDED_ARE_ALL,  /* they serve on, and the update waits for a node */
};

static bool asks_to_stop(const Placement *p)
{
    for (size_t i = 0; p != NULL && i < p->n_constraints; i++)
        if (strcmp(p->constraints[i], STOPPED) == 0)
            return true;
    return false;
}

/* Also one that a new leader has not heard of yet. */
static bool has_a_node(const struct store *s, const TaskSpec *spec)
{
    for (const struct node *n = store_next_node(s, NULL); n != NULL; n = store_next_node(s, n))
        if (node_fit(n, spec) < NODE_UNFIT &&
            n->o->spec->availability == NODE_SPEC__AVAILABILITY__ACTIVE)
            return true;
    return false;
}

static enum excluded excluded_of(const struct store *s, const struct service *svc)
{
    const Service *o = svc->o;
    if (service_is_deleted(svc) || !rollout_is_open(o) || rollout_proven_spec(o) == NULL ||
        asks_to_stop(o->spec->task->placement))
        return EXCLUDED_STOP;
    if (!has_a_node(s, o->spec->task))
        return EXCLUDED_ARE_ALL;
    return rollout_may_start_first(o) ? EXCLUDED_SERVE_ON : EXCLUDED_STOP;
}

static enum cell_want want_of(enum node_fit fit)
{
    switch (fit) {
    case NODE_FITS:
        return CELL_WANTED;
    case NODE_KEEPS:
        return CELL_KEPT;
    case NODE_GONE:
        return CELL_REMOVED;
    case NODE_UNFIT:
    case NODE_LOSES_VOLUME:
    case NODE_DRAINED:
    case NODE_SHUTTING_DOWN:
    case NODE_DOWN:
    default:
        return CELL_STOPPED;
    }
}

static void gather_node(const struct store *s, const struct service *svc, struct id node_id,
                        struct cell *cell)
{
    cell_clear(cell);
    cell->svc = svc;
    cell->key = (struct cell_key){.node_id = node_id};
    for (const struct task *t = store_tasks_on(s, node_id); t != NULL; t = store_next_of_node(s, t))
        if (id_equal(t->spec->service_id, svc->id))
            cell_add(cell, t);
}

/* Decides about one cell; counts it for the update if the node takes new tasks. */
static void decide_cell(struct deciding *d, const struct cell *cell, enum excluded excluded,
                        struct update *u)
{
    const struct service *svc = cell->svc;
    const struct node *n = store_node(d->store, cell->key.node_id);
    enum node_fit fit = node_fit(n, svc->o->spec->task);
    if (fit <= NODE_UNFIT && volume_pause_holds(d->store, svc, cell->key.node_id))
        fit = NODE_LOSES_VOLUME;
    enum cell_want want = service_is_deleted(svc) ? CELL_REMOVED : want_of(fit);
    if (spec_is_job(svc->o->spec) && want != CELL_REMOVED) {
        job_decide_node(d, cell, fit);
        return;
    }
    if (want == CELL_STOPPED && fit == NODE_DOWN && outage_keeps_global(d, cell))
        want = CELL_KEPT;
    enum node_fit before = fit == NODE_UNFIT && excluded != EXCLUDED_STOP
                               ? node_fit(n, rollout_proven_spec(svc->o)->task)
                               : NODE_UNFIT;
    if (before < NODE_UNFIT) { /* no task of the new spec is made here */
        want = update_spec_for_others(d->store, svc) != svc->spec ? want_of(before) : CELL_KEPT;
        if (u != NULL)
            u->lacks_node = excluded == EXCLUDED_ARE_ALL;
    }
    struct cell_view v = cell_decide(d, cell, want, node_fit_text(fit));
    if (fit == NODE_FITS && u != NULL)
        update_count(d, u, cell, &v);
}

void global_decide_node(struct deciding *d, const struct service *svc, struct id node_id)
{
    struct cell cell = {0};
    gather_node(d->store, svc, node_id, &cell);
    decide_cell(d, &cell, excluded_of(d->store, svc), NULL);
    cell_done(&cell);
}

static int compare_by_node(const void *a, const void *b)
{
    const struct task *x = *(const struct task *const *)a, *y = *(const struct task *const *)b;
    int by_node = id_compare(x->node_id, y->node_id);
    if (by_node != 0)
        return by_node;
    if (x->created_at_ns != y->created_at_ns)
        return x->created_at_ns < y->created_at_ns ? -1 : 1;
    return id_compare(x->id, y->id);
}

/* All records of the service, by node, then age. */
static void gather_all(const struct store *s, const struct service *svc, struct cell *all)
{
    for (const struct task *t = store_service_tasks(s, svc); t != NULL;
         t = store_next_of_service(s, t))
        cell_add(all, t);
    if (all->n > 0)
        qsort(all->tasks, all->n, sizeof(*all->tasks), compare_by_node);
}

/* The lower of the next node and the next task's node: nodes without tasks and tasks whose node is
 * gone both have a cell. */
static struct id next_node(const struct node *n, const struct cell *all, size_t at)
{
    if (n == NULL)
        return all->tasks[at]->node_id;
    if (at == all->n || id_compare(n->id, all->tasks[at]->node_id) < 0)
        return n->id;
    return all->tasks[at]->node_id;
}

bool global_decide(struct deciding *d, const struct service *svc)
{
    struct update update;
    update_init(&update, svc);
    struct cell all = {0}, cell = {.svc = svc};
    gather_all(d->store, svc, &all);
    enum excluded excluded = excluded_of(d->store, svc);
    const struct node *n = store_next_node(d->store, NULL);
    for (size_t at = 0; (n != NULL || at < all.n) && !deciding_is_full(d);) {
        cell_clear(&cell);
        cell.key = (struct cell_key){.node_id = next_node(n, &all, at)};
        while (at < all.n && id_equal(all.tasks[at]->node_id, cell.key.node_id))
            cell_add(&cell, all.tasks[at++]);
        if (n != NULL && id_equal(n->id, cell.key.node_id))
            n = store_next_node(d->store, n);
        decide_cell(d, &cell, excluded, &update);
    }
    bool may_roll = !deciding_is_full(d) && !spec_is_job(svc->o->spec);
    size_t replaced = may_roll ? update_decide(d, &update) : 0;
    for (size_t i = 0; i < replaced && !deciding_is_full(d); i++) {
        gather_node(d->store, svc, update.outdated[i].node_id, &cell);
        update_replace(d, &cell);
    }
    cell_done(&cell);
    cell_done(&all);
    update_done(&update);
    return deciding_is_full(d);
}
