/* work.c - see work.h. */
#include "common/work.h"

#include <assert.h>
#include <pthread.h>
#include <uv.h>

#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"

struct work {
    struct loop *loop;
    enum work_lane lane;
    void (*run)(void *arg);
    void (*done)(void *arg);
    void *arg;
    struct list link;  /* in work_queue.waiting */
    struct work *next; /* of a batch of short ones, which share the first one's request */
    uv_work_t req;
    pthread_t thread;
    uv_async_t thread_ended;
};

static void start_waiting(struct work_queue *q);

static void finish(struct work *w)
{
    while (w != NULL) {
        CLEANUP(freep) struct work *finished = w;
        w = w->next;
        finished->done(finished->arg);
    }
}

/* ---- on the pool ---- */

static void run_in_pool(uv_work_t *req)
{
    for (struct work *w = CONTAINER_OF(req, struct work, req); w != NULL; w = w->next)
        w->run(w->arg);
}

static void on_pool_done(uv_work_t *req, int status)
{
    struct work *w = CONTAINER_OF(req, struct work, req);
    assert(status == 0); /* nobody cancels */
    if (w->lane == WORK_LIMITED || w->lane == WORK_SHORT) {
        struct work_queue *q = loop_work_queue(w->loop);
        q->running--;
        start_waiting(q);
    }
    finish(w);
}

static void start_in_pool(struct work *w)
{
    int rv = uv_queue_work(loop_uv(w->loop), &w->req, run_in_pool, on_pool_done);
    assert(rv == 0); /* fails only for a NULL callback */
}

static void fill_batch(struct work_queue *q, struct work *last)
{
    for (unsigned n = 1; n < WORK_BATCH_MAX && !list_empty(&q->waiting); n++) {
        struct work *w = LIST_FIRST(&q->waiting, struct work, link);
        if (w->lane != WORK_SHORT)
            return;
        list_remove(&w->link);
        last->next = w;
        last = w;
    }
}

static void start_waiting(struct work_queue *q)
{
    while (q->running < WORKS_MAX && !list_empty(&q->waiting)) {
        struct work *w = LIST_FIRST(&q->waiting, struct work, link);
        list_remove(&w->link);
        if (w->lane == WORK_SHORT)
            fill_batch(q, w);
        q->running++;
        start_in_pool(w);
    }
}

/* ---- on a thread of its own ---- */

static void *run_thread(void *arg)
{
    struct work *w = arg;
    w->run(w->arg);
    uv_async_send(&w->thread_ended);
    return NULL;
}

static void on_thread_closed(uv_handle_t *handle)
{
    finish(handle->data);
}

static void on_thread_ended(uv_async_t *handle)
{
    const struct work *w = handle->data;
    pthread_join(w->thread, NULL); /* it only has to return from uv_async_send() */
    uv_close((uv_handle_t *)handle, on_thread_closed);
}

static void on_no_thread(uv_handle_t *handle)
{
    log_warn("cannot start a thread -> the work takes one of the pool's");
    start_in_pool(handle->data);
}

static void start_thread(struct work *w)
{
    int rv = uv_async_init(loop_uv(w->loop), &w->thread_ended, on_thread_ended);
    assert(rv == 0); /* the loop has had its eventfd since uv_loop_init() */
    w->thread_ended.data = w;
    if (pthread_create(&w->thread, NULL, run_thread, w) != 0)
        uv_close((uv_handle_t *)&w->thread_ended, on_no_thread);
}

void work_start(struct loop *l, enum work_lane lane, void (*run)(void *arg),
                void (*done)(void *arg), void *arg)
{
    assert(loop_uv(l) != NULL);
    struct work *w = xmalloc(sizeof(*w));
    *w = (struct work){.loop = l, .lane = lane, .run = run, .done = done, .arg = arg};
    if (lane == WORK_POOL) {
        start_in_pool(w);
    } else if (lane == WORK_THREAD) {
        start_thread(w);
    } else {
        list_add_tail(&loop_work_queue(l)->waiting, &w->link);
        start_waiting(loop_work_queue(l));
    }
}
