/* job.c - see job.h. */
#include "manager/store/job.h"

#include "common/map.h"
#include "common/mem.h"
#include "manager/schedule/state/schedule.h"
#include "manager/store/change/change.h"

bool task_is_of_last_run(const struct task *t, const struct service *svc)
{
    const ScheduledRun *last = schedule_last_started(svc->o->schedule);
    return last != NULL && task_run_number(t) == last->number;
}

bool task_finishes_earlier_run(const struct task *t, const struct service *svc)
{
    const ServiceSpec *spec = svc->o->spec;
    return spec->schedule == NULL && t->desired == TASK_STATE__COMPLETE &&
           (t->state == TASK_STATE__STARTING || t->state == TASK_STATE__RUNNING) &&
           !task_is_of_run(t, svc) && spec->task->force_update <= t->spec->spec->force_update &&
           (spec_is_global(spec) || (spec->total_completions > 0 && spec->max_concurrent > 0));
}

void job_begin_run(ServiceSpec *spec, const ServiceSpec *before, int64_t now_ns)
{
    const JobRun *last = before != NULL ? before->task->job : NULL;
    JobRun *run = xmalloc(sizeof(*run));
    job_run__init(run);
    run->iteration = last != NULL ? last->iteration + 1 : 0;
    run->began_at_ns = now_ns;
    object_free(spec->task->job);
    spec->task->job = run;
}

/* The slots or nodes that were met on a walk along a service's tasks, where slots ascend. */
struct met {
    uint64_t n, last_slot;
    struct map nodes;
};

static void meet(struct met *m, const struct task *t)
{
    if (t->slot != 0) {
        m->n += t->slot != m->last_slot;
        m->last_slot = t->slot;
    } else if (map_get(&m->nodes, t->node_id.b, ID_BYTES) == NULL) {
        (void)map_set(&m->nodes, t->node_id.b, ID_BYTES, m); /* there was none */
        m->n++;
    }
}

struct job_count job_count(const struct store *s, const struct service *svc)
{
    struct met begun = {0}, completed = {0};
    uint64_t running = 0;
    map_init(&begun.nodes, 0);
    map_init(&completed.nodes, 0);
    for (const struct task *t = store_service_tasks(s, svc); t != NULL;
         t = store_next_of_service(s, t)) {
        if (!task_is_of_run(t, svc))
            continue;
        meet(&begun, t);
        if (t->state == TASK_STATE__COMPLETE)
            meet(&completed, t);
        running += t->state == TASK_STATE__RUNNING && t->desired <= TASK_STATE__COMPLETE;
    }
    map_done(&begun.nodes, NULL);
    map_done(&completed.nodes, NULL);
    return (struct job_count){.begun = begun.n, .completed = completed.n, .running = running};
}
