/* thread_work.c - see thread_work.h. */
#include "common/thread_work.h"

#include <assert.h>
#include <pthread.h>
#include <uv.h>

#include "common/loop.h"
#include "common/mem.h"

struct thread_work {
    void (*run)(void *arg);
    void (*done)(void *arg);
    void *arg;
    pthread_t thread;
    uv_async_t finished;
    uv_work_t in_pool;
};

static void on_closed(uv_handle_t *handle)
{
    CLEANUP(freep) struct thread_work *w = handle->data;
    w->done(w->arg);
}

static void on_finished(uv_async_t *finished)
{
    struct thread_work *w = finished->data;
    pthread_join(w->thread, NULL); /* it only has to return from uv_async_send() */
    uv_close((uv_handle_t *)finished, on_closed);
}

static void *run_thread(void *arg)
{
    struct thread_work *w = arg;
    w->run(w->arg);
    uv_async_send(&w->finished);
    return NULL;
}

static void run_in_pool(uv_work_t *req)
{
    struct thread_work *w = req->data;
    w->run(w->arg);
}

static void on_pool_done(uv_work_t *req, int status)
{
    struct thread_work *w = req->data;
    assert(status == 0); /* nobody cancels */
    uv_close((uv_handle_t *)&w->finished, on_closed);
}

void thread_work_start(struct loop *l, void (*run)(void *arg), void (*done)(void *arg), void *arg)
{
    struct thread_work *w = xcalloc(1, sizeof(*w));
    *w = (struct thread_work){.run = run, .done = done, .arg = arg};
    int rv = uv_async_init(loop_uv(l), &w->finished, on_finished);
    assert(rv == 0); /* the loop has had its eventfd since uv_loop_init() */
    w->finished.data = w->in_pool.data = w;
    if (pthread_create(&w->thread, NULL, run_thread, w) != 0)
        rv = uv_queue_work(loop_uv(l), &w->in_pool, run_in_pool, on_pool_done);
    assert(rv == 0);
}
