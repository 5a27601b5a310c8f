/* move.c - see move.h. */
#include "manager/orchestrator/decisions/move.h"

#include "manager/orchestrator/decisions/update.h"
#include "manager/rules/node_status.h"
#include "manager/rules/relocation.h"
#include "manager/rules/rollout.h"
#include "manager/volumes/state/host_data.h"

bool move_starts_first(const struct store *s, const struct service *svc, const struct task *t,
                       enum node_fit fit)
{
    const ServiceSpec *spec = svc->o->spec;
    if ((fit != NODE_DRAINED && fit != NODE_UNFIT && fit != NODE_SHUTTING_DOWN) ||
        t->state != TASK_STATE__RUNNING || spec->mode != SERVICE_SPEC__MODE__REPLICATED)
        return false;
    return rollout_may_start_first(svc->o) ||
           ((spec->replicas > 1 || fit == NODE_SHUTTING_DOWN) && !task_may_have_data(s, t));
}

static int64_t patience_ns(const struct service *svc, const struct task *successor)
{
    const UpdateStrategy *strategy = svc->o->spec->strategy;
    int64_t deadline_ns =
        strategy != NULL && strategy->deadline_ns != 0 ? strategy->deadline_ns : UPDATE_DEADLINE_NS;
    bool is_on_its_way = successor->state >= TASK_STATE__ASSIGNED && successor->attempt == 0;
    return is_on_its_way && deadline_ns > MOVE_PATIENCE_NS ? deadline_ns : MOVE_PATIENCE_NS;
}

int64_t move_end_ns(const struct service *svc, const struct node *from,
                    const struct task *successor)
{
    int64_t since_ns = from->o->updated_at_ns;
    if (successor == NULL)
        return since_ns + MOVE_PATIENCE_NS;
    if (successor->created_at_ns < since_ns)
        since_ns = successor->created_at_ns;
    if (!node_is_shutting_down(from))
        return since_ns + patience_ns(svc, successor);
    bool has_no_place = successor->state < TASK_STATE__ASSIGNED && successor->error[0] != '\0';
    return has_no_place ? 0 : since_ns + MOVE_PATIENCE_NS;
}

bool move_is_asked_for(const struct service *svc, const struct task *old,
                       const struct task *successor)
{
    return task_is_relocated(successor) && old->state == TASK_STATE__RUNNING &&
           old->spec == svc->spec && successor->spec == svc->spec && !rollout_is_under_way(svc->o);
}

int64_t move_given_up_ns(const struct service *svc, const struct task *successor)
{
    return successor->created_at_ns + patience_ns(svc, successor);
}
