/* move.c - see move.h. */
#include "manager/orchestrator/move.h"

#include "manager/orchestrator/update.h"
#include "manager/store/rollout.h"

static bool writes_to_mount(const ContainerSpec *c)
{
    for (size_t i = 0; c != NULL && i < c->n_mounts; i++)
        if (c->mounts[i]->type != MOUNT__TYPE__TMPFS && !c->mounts[i]->read_only)
            return true;
    return false;
}

bool move_starts_first(const struct service *svc, const struct task *t, enum node_fit fit)
{
    const ServiceSpec *spec = svc->o->spec;
    if ((fit != NODE_DRAINED && fit != NODE_UNFIT) || t->state != TASK_STATE__RUNNING ||
        spec->mode != SERVICE_SPEC__MODE__REPLICATED)
        return false;
    return rollout_may_start_first(svc->o) ||
           (spec->replicas > 1 && !writes_to_mount(t->spec->spec->container));
}

int64_t move_end_ns(const struct service *svc, const struct node *from,
                    const struct task *successor)
{
    int64_t since_ns = from->o->updated_at_ns, wait_ns = MOVE_PATIENCE_NS;
    if (successor == NULL)
        return since_ns + wait_ns;
    if (successor->created_at_ns < since_ns)
        since_ns = successor->created_at_ns;
    const UpdateStrategy *strategy = svc->o->spec->strategy;
    int64_t deadline_ns =
        strategy != NULL && strategy->deadline_ns != 0 ? strategy->deadline_ns : UPDATE_DEADLINE_NS;
    if (successor->state >= TASK_STATE__ASSIGNED && successor->attempt == 0 &&
        deadline_ns > wait_ns)
        wait_ns = deadline_ns;
    return since_ns + wait_ns;
}
