/* outage.c - see outage.h. */
#include "manager/orchestrator/decisions/outage.h"

#include "manager/orchestrator/decisions/node_fit.h"

static bool may_return(const struct deciding *d, const struct task *t)
{
    return task_is_live(t) && t->state >= TASK_STATE__ASSIGNED &&
           fit_cache_get(d->fits, d->store, t)->may_return;
}

/* Whether it has room is for the scheduler to say: a successor that waits for room replaces
 * nothing. */
static bool takes_task(const struct node *n, const TaskSpec *spec)
{
    return node_fit(n, spec) == NODE_FITS;
}

static bool has_node(const struct deciding *d, const struct service *svc)
{
    return node_changes_search(d->nodes, d->store, &d->outage->ready, svc->spec, takes_task);
}

bool outage_has_ended(const struct deciding *d, const struct service *svc)
{
    if (!d->outage->awaits_node || !has_node(d, svc))
        return false;
    d->outage->awaits_node = false;
    return true;
}

bool outage_has_no_alternative(const struct deciding *d, const struct service *svc,
                               const struct task *t)
{
    if (!may_return(d, t) || has_node(d, svc))
        return false;
    d->outage->awaits_node = true;
    return true;
}

bool outage_awaits_successor(const struct deciding *d, const struct task *t)
{
    return task_runs_well(t) && may_return(d, t);
}

bool outage_keeps_global(const struct deciding *d, const struct cell *cell)
{
    bool has_task = false;
    for (size_t i = 0; i < cell->n; i++) {
        const struct task *t = cell->tasks[i];
        if (!task_is_live(t))
            continue;
        if (t->spec != cell->svc->spec || !may_return(d, t))
            return false;
        has_task = true;
    }
    return has_task;
}
