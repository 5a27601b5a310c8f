/* task_new.c - see task_new.h. */
#include "manager/orchestrator/task_new.h"

#include "manager/orchestrator/update.h"

void task_new(struct deciding *d, const struct service *svc, struct cell_key key, TaskState desired,
              const struct restart *r)
{
    task_new_of(d, update_spec_for_others(d->store, svc), key, desired, r);
}

void task_new_of(struct deciding *d, const struct spec_version *spec, struct cell_key key,
                 TaskState desired, const struct restart *r)
{
    /* What was decided for one run of a job is not for the next. */
    bool is_pinned =
        spec->spec->job != NULL || spec != store_service(d->store, spec->service_id)->spec;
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
    if (r != NULL && r->after_ns >= d->now_ns)
        t.created_at_ns = r->after_ns + 1;
    change_create_task(d->change, &t);
}
