/* context.c - see context.h. */
#include "agent/api/request/context.h"

#include <assert.h>
#include <uv.h>

#include "common/mem.h"
#include "common/thread_work.h"

struct api_work {
    uv_work_t req;
    struct api *api;
    void (*work)(void *arg);
    void (*done)(void *arg);
    void *arg;
};

static void on_work(uv_work_t *req)
{
    struct api_work *w = CONTAINER_OF(req, struct api_work, req);
    w->work(w->arg);
}

static void finish_work(void *arg)
{
    struct api_work *w = arg;
    struct api *a = w->api;
    w->done(w->arg);
    free(w);
    api_unref(a);
}

static void on_work_done(uv_work_t *req, int status)
{
    assert(status == 0); /* nobody cancels it */
    finish_work(CONTAINER_OF(req, struct api_work, req));
}

static struct api_work *work_new(struct api *a, void (*work)(void *arg), void (*done)(void *arg),
                                 void *arg)
{
    struct api_work *w = xcalloc(1, sizeof(*w));
    w->api = a;
    w->work = work;
    w->done = done;
    w->arg = arg;
    a->pending++;
    return w;
}

void api_work(struct api *a, void (*work)(void *arg), void (*done)(void *arg), void *arg)
{
    struct api_work *w = work_new(a, work, done, arg);
    int rv = uv_queue_work(loop_uv(a->loop), &w->req, on_work, on_work_done);
    assert(rv == 0); /* fails only without a callback */
}

static void run_on_thread(void *arg)
{
    struct api_work *w = arg;
    w->work(w->arg);
}

void api_thread_work(struct api *a, void (*work)(void *arg), void (*done)(void *arg), void *arg)
{
    thread_work_start(a->loop, run_on_thread, finish_work, work_new(a, work, done, arg));
}

void api_unref(struct api *a)
{
    if (--a->pending == 0 && a->closing)
        a->destroy(a);
}
