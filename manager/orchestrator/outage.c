/* outage.c - see outage.h. */
#include "manager/orchestrator/outage.h"

#include "manager/orchestrator/node_fit.h"

static bool may_return(const struct deciding *d, const struct task *t)
{
    return task_is_live(t) && t->state >= TASK_STATE__ASSIGNED &&
           node_may_return(store_node(d->store, t->node_id), t->spec->spec);
}

/* Whether it has room is for the scheduler to say: a successor that waits for room replaces
 * nothing. */
static bool has_node(const struct deciding *d, const TaskSpec *spec)
{
    struct outage *o = d->outage;
    if (o->spec == spec)
        return o->has_node;
    const struct node *n = store_next_node(d->store, NULL);
    while (n != NULL && node_fit(n, spec) != NODE_FITS)
        n = store_next_node(d->store, n);
    o->spec = spec;
    o->has_node = n != NULL;
    return o->has_node;
}

bool outage_has_no_alternative(const struct deciding *d, const struct task *t)
{
    if (!may_return(d, t) || has_node(d, store_task_service(d->store, t)->spec->spec))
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
