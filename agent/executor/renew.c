/* renew.c - other secrets and configs for a task's container that lives: executor.renew.
 *
 *     collect ─► templates, in a worker ─► the runtime swaps the files ─► the signal
 *
 * It counts as work of the runner's from end to end, so that its task gets an answer whatever
 * becomes of the unit meanwhile. */
#include <assert.h>
#include <string.h>

#include "agent/container/container.h"
#include "common/mem.h"

struct renewal {
    struct runner *runner;
    struct unit *unit; /* a reference */
    const struct executor_task *task;
    struct executor_req *req;
    enum { RENEWAL_NEW, RENEWAL_FILLING, RENEWAL_SWAPPING, RENEWAL_SIGNALLING } step;
    struct files files;
    struct container_mount *mounts;
    struct resolve_node node; /* for the worker, as the next two */
    uv_work_t work;
    struct err error;
};

static void advance(struct renewal *k);

static void finish(struct renewal *k, int rv, const struct err *e)
{
    unit_answer_none(k->runner, k->req, rv, e);
    runner_work_done(k->runner);
    unit_unref(k->unit);
    files_done(&k->files);
    free(k->mounts);
    free(k);
}

static bool lives(const struct unit *u)
{
    return u != NULL && !unit_is_dead(u) && !u->stopping && !u->runner->closing &&
           (u->phase == UNIT_CREATED || u->phase == UNIT_RUNNING);
}

static int say_over(const struct runner *r, struct err *e)
{
    if (r->closing)
        return err_set(e, ERR_UNAVAILABLE, "swarmd is ending");
    return err_set(e, ERR_CANCELED, "the container has ended");
}

static void on_step(void *arg, int rv, const struct err *e)
{
    struct renewal *k = arg;
    if (rv < 0 && lives(k->unit))
        finish(k, rv, e);
    else
        advance(k);
}

static void on_work(uv_work_t *w)
{
    struct renewal *k = CONTAINER_OF(w, struct renewal, work);
    const ContainerSpec *resolved = k->unit->record.spec->spec->container; /* for {{env}} */
    if (files_fill(&k->files, k->task, &k->node, resolved, &k->error) == 0)
        k->error = (struct err){0};
}

static void on_worked(uv_work_t *w, int status)
{
    struct renewal *k = CONTAINER_OF(w, struct renewal, work);
    (void)status;
    on_step(k, k->error.code, &k->error);
}

static void fill(struct renewal *k)
{
    int rv = files_collect(&k->files, k->runner->secrets, k->task->renewed_spec, &k->error);
    if (rv != 0) {
        finish(k, k->error.code, &k->error);
        return;
    }
    k->req->renewed = k->task->renewals;
    k->node = k->runner->node;
    rv = uv_queue_work(loop_uv(k->runner->loop), &k->work, on_work, on_worked);
    assert(rv == 0);
}

static void swap(struct renewal *k)
{
    k->mounts = xcalloc(k->files.n + 1, sizeof(*k->mounts));
    for (size_t i = 0; i < k->files.n; i++)
        k->mounts[i] = files_mount(&k->files.v[i]);
    runtime_swap_files(k->runner->runtime, k->unit->id, k->mounts, k->files.n, on_step, k);
}

static void advance(struct renewal *k)
{
    struct unit *u = k->unit;
    if (!lives(u)) {
        finish(k, say_over(k->runner, &k->error), &k->error);
        return;
    }
    const char *signal = u->record.spec->spec->container->renew_signal;
    switch (k->step++) {
    case RENEWAL_NEW:
        fill(k);
        return;
    case RENEWAL_FILLING:
        swap(k);
        return;
    case RENEWAL_SWAPPING:
        if (u->phase == UNIT_RUNNING && strcmp(signal, "none") != 0) {
            unit_event_kill(u, resolve_signal(signal));
            runtime_signal(k->runner->runtime, u->id, resolve_signal(signal), on_step, k);
            return;
        }
        /* fall through */
    case RENEWAL_SIGNALLING:
        finish(k, 0, NULL);
    }
}

void renew_begin(struct executor *x, const struct executor_task *t, struct executor_req *req)
{
    struct runner *r = runner_of(x);
    struct unit *u = unit_find(r, t->id);
    struct err e = {0};
    if (!lives(u)) {
        unit_answer_none(r, req, say_over(r, &e), &e);
        return;
    }
    struct renewal *k = xcalloc(1, sizeof(*k));
    *k = (struct renewal){.runner = r, .unit = unit_ref(u), .task = t, .req = req};
    r->n_working++;
    advance(k);
}
