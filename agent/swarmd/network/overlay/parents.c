/* parents.c - see parents.h. */
#include "agent/swarmd/network/overlay/parents.h"

#include "agent/swarmd/network/overlay/overlay_internal.h"
#include "agent/swarmd/network/underlay/parent.h"
#include "common/json.h"
#include "common/mem.h"
#include "proto/message.h"

struct parent_job {
    struct overlay_job job;
    Underlay *underlay; /* NULL: a sweep */
    char **wanted;
    overlay_done_cb cb;
    void *arg;
};

static int run(struct fabric *f, struct overlay_job *job, struct err *e)
{
    const struct parent_job *j = CONTAINER_OF(job, struct parent_job, job);
    CLEANUP(rtnl_freep) struct rtnl *r = NULL;
    struct rtnl_link parent;
    (void)f;
    int rv = rtnl_open(&r, e);
    if (rv < 0)
        return rv;
    return j->underlay != NULL ? parent_ensure(r, j->underlay, &parent, e)
                               : parent_sweep(r, j->wanted, e);
}

static void on_done(struct overlay *o, struct overlay_job *job)
{
    struct parent_job *j = CONTAINER_OF(job, struct parent_job, job);
    (void)o;
    j->cb(j->arg, job->rv, job->rv < 0 ? &job->e : NULL);
    message_wipe_free(j->underlay);
    strv_free(j->wanted);
    free(j);
}

static struct parent_job *job_new(overlay_done_cb cb, void *arg)
{
    struct parent_job *j = xcalloc(1, sizeof(*j));
    *j = (struct parent_job){.job = {.run = run, .done = on_done}, .cb = cb, .arg = arg};
    return j;
}

void parents_ensure(struct overlay *o, const Underlay *u, overlay_done_cb cb, void *arg)
{
    struct parent_job *j = job_new(cb, arg);
    j->underlay = message_copy(&u->base);
    overlay_submit(o, &j->job, "creating a parent interface");
}

void parents_sweep(struct overlay *o, char **wanted, overlay_done_cb cb, void *arg)
{
    struct parent_job *j = job_new(cb, arg);
    j->wanted = wanted;
    overlay_submit(o, &j->job, "deleting unused parent interfaces");
}
