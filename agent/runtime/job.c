/* job.c - see job.h. */
#include "agent/runtime/job.h"

#include "agent/runtime/instance.h"
#include "common/mem.h"

static void begin(struct job *j);

static void on_work(uv_work_t *w)
{
    struct job *j = CONTAINER_OF(w, struct job, work);
    j->run(j);
}

static void on_worked(uv_work_t *w, int status)
{
    struct job *j = CONTAINER_OF(w, struct job, work);
    struct runtime *rt = j->rt;
    CLEANUP(freep) char *id = STEAL(j->id);
    (void)status; /* never canceled */
    map_dels(&rt->jobs, id);
    if (j->next != NULL)
        begin(j->next);
    j->done(j, id);
    runtime_unref(rt);
}

static void begin(struct job *j)
{
    map_sets(&j->rt->jobs, j->id, j);
    uv_queue_work(loop_uv(j->rt->loop), &j->work, on_work, on_worked);
}

void job_queue(struct runtime *rt, const char *id, struct job *j, void (*run)(struct job *j),
               void (*done)(struct job *j, const char *id))
{
    struct job *last = map_gets(&rt->jobs, id);
    *j = (struct job){.rt = rt, .id = xstrdup(id), .run = run, .done = done};
    rt->pending++;
    while (last != NULL && last->next != NULL)
        last = last->next;
    if (last != NULL)
        last->next = j;
    else
        begin(j);
}

size_t job_count(const struct runtime *rt, const char *id)
{
    size_t n = 0;
    for (const struct job *j = map_gets(&rt->jobs, id); j != NULL; j = j->next)
        n++;
    return n;
}
