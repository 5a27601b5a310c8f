/* task_new.c - see task_new.h. */
#include "manager/orchestrator/task_new.h"

void task_new(struct deciding *d, const struct service *svc, struct cell_key key, TaskState desired,
              const struct restart *r)
{
    struct new_task t = {.id = id_new(d->loop),
                         .service_id = svc->id,
                         .slot = key.slot,
                         .node_id = key.node_id,
                         .state = TASK_STATE__NEW,
                         .desired = desired,
                         /* What was decided for one run of a job is not for the next. */
                         .spec_version = svc->spec->spec->job != NULL ? svc->spec->version : 0,
                         .attempt = r != NULL ? r->attempt : 0,
                         .not_before_ns = r != NULL ? r->not_before_ns : 0,
                         .message = "created"};
    if (r != NULL && r->after_ns >= d->now_ns)
        t.created_at_ns = r->after_ns + 1;
    change_create_task(d->change, &t);
}
