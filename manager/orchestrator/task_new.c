/* task_new.c - see task_new.h. */
#include "manager/orchestrator/task_new.h"

#include "manager/orchestrator/update.h"
#include "manager/store/rules/rollout.h"

void task_new(struct deciding *d, const struct service *svc, struct cell_key key, TaskState desired,
              const struct restart *r)
{
    task_new_of(d, update_spec_for_others(d->store, svc), key, desired, r);
}

void task_new_of(struct deciding *d, const struct spec_version *spec, struct cell_key key,
                 TaskState desired, const struct restart *r)
{
    const struct service *svc = store_service(d->store, spec->service_id);
    /* What was decided for one run of a job is not for the next. */
    bool is_pinned = spec->spec->job != NULL || spec != svc->spec;
    struct new_task t = {.id = id_new(d->loop),
                         .service_id = spec->service_id,
                         .slot = key.slot,
                         .node_id = key.node_id,
                         .state = TASK_STATE__NEW,
                         .desired = desired,
                         .spec_version = is_pinned ? spec->version : 0,
                         .attempt = r != NULL ? r->attempt : 0,
                         .not_before_ns = r != NULL ? r->not_before_ns : 0,
                         .message = "created"};
    /* An update knows its tasks by their time, and this leader's clock may be behind that of the
     * one who began it. */
    int64_t after_ns = r != NULL ? r->after_ns : 0;
    if (rollout_is_under_way(svc->o) && after_ns < svc->o->update_status->started_at_ns)
        after_ns = svc->o->update_status->started_at_ns - 1;
    if (after_ns >= d->now_ns)
        t.created_at_ns = after_ns + 1;
    change_create_task(d->change, &t);
}
