/* global.c - see global.h. */
#include "manager/orchestrator/decisions/global.h"

#include <string.h>

#include "manager/orchestrator/decisions/job.h"
#include "manager/orchestrator/decisions/node_fit.h"
#include "manager/orchestrator/decisions/outage.h"
#include "manager/orchestrator/decisions/update.h"
#include "manager/rules/host_fault.h"
#include "manager/rules/rollout.h"
#include "manager/store/job.h"
#include "manager/volumes/state/volume_pause.h"

/* Who asks for this wants no node to fit: `swarm stack stop` does. */
#define STOPPED "node.id==stopped"

static bool asks_to_stop(const Placement *p)
{
    for (size_t i = 0; p != NULL && i < p->n_constraints; i++)
        if (strcmp(p->constraints[i], STOPPED) == 0)
            return true;
    return false;
}

/* Also one that a new leader has not heard of yet. */
static bool is_candidate(const struct node *n, const TaskSpec *spec)
{
    return node_fit(n, spec) < NODE_UNFIT && !node_is_faulty(n) &&
           n->o->spec->availability == NODE_SPEC__AVAILABILITY__ACTIVE;
}

enum excluded global_excluded(const struct deciding *d, const struct service *svc)
{
    const Service *o = svc->o;
    if (service_is_deleted(svc) || !rollout_is_open(o) || rollout_proven_spec(o) == NULL ||
        asks_to_stop(o->spec->task->placement))
        return EXCLUDED_STOP;
    if (!node_changes_search(d->nodes, d->store, &d->outage->active, svc->spec, is_candidate))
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

/* A silent node soon answers or is down. Until then a replacement that has begun there keeps its
 * share of the parallelism, and the update does not complete. */
static void count_silent(struct update *u, const struct cell *cell)
{
    const struct task *newest = cell->n > 0 ? cell->tasks[cell->n - 1] : NULL;
    if (newest == NULL || newest->spec != cell->svc->spec || !rollout_is_under_way(cell->svc->o))
        return;
    u->on_trial += task_is_live(newest);
    if (task_runs_well(newest))
        return;
    u->busy++;
    if (task_is_live(newest))
        u->late = newest->id;
}

void global_decide_node(struct deciding *d, const struct cell *cell, struct update *u)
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
    enum excluded excluded = fit == NODE_UNFIT ? global_excluded(d, svc) : EXCLUDED_STOP;
    enum node_fit before =
        excluded != EXCLUDED_STOP ? node_fit(n, rollout_proven_spec(svc->o)->task) : NODE_UNFIT;
    if (before < NODE_UNFIT) { /* no task of the new spec is made here */
        want = update_spec_for_others(d->store, svc) != svc->spec ? want_of(before) : CELL_KEPT;
        if (u != NULL)
            u->lacks_node = excluded == EXCLUDED_ARE_ALL;
    }
    /* An update passes over a faulty node, but is not complete if that leaves it no node at all. */
    if (fit == NODE_KEEPS && node_is_faulty(n) && u != NULL)
        u->lacks_node = global_excluded(d, svc) == EXCLUDED_ARE_ALL;
    struct cell_view v = cell_decide(d, cell, want, node_fit_text(fit));
    if (fit == NODE_FITS && u != NULL)
        update_count(d, u, cell, &v);
    else if (fit == NODE_KEEPS && u != NULL && is_candidate(n, svc->o->spec->task))
        count_silent(u, cell);
}
