/* context.c - see context.h. */
#include "agent/swarmd/api/request/context.h"

#include "common/mem.h"
#include "common/work.h"

struct api_work {
    struct api *api;
    void (*work)(void *arg);
    void (*done)(void *arg);
    void *arg;
};

static void on_work(void *arg)
{
    struct api_work *w = arg;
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
    work_start(a->loop, WORK_POOL, on_work, finish_work, work_new(a, work, done, arg));
}

void api_thread_work(struct api *a, void (*work)(void *arg), void (*done)(void *arg), void *arg)
{
    work_start(a->loop, WORK_THREAD, on_work, finish_work, work_new(a, work, done, arg));
}

void api_unref(struct api *a)
{
    if (--a->pending == 0 && a->closing)
        a->destroy(a);
}
