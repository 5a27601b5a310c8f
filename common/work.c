/* work.c - see work.h. */
#include "common/work.h"

#include <assert.h>

#include "common/loop.h"
#include "common/mem.h"

static void start_next(struct work_queue *q);

static void on_run(uv_work_t *req)
{
    struct work *w = CONTAINER_OF(req, struct work, req);
    w->run(w);
    LIST_FOR_EACH(next, &w->batch, struct work, link)
        next->run(next);
}

static void on_done(uv_work_t *req, int status)
{
    struct work *w = CONTAINER_OF(req, struct work, req);
    struct work_queue *q = loop_work_queue(w->loop);
    assert(status == 0); /* nobody cancels */
    q->running--;
    start_next(q);
    struct list batch;
    list_init(&batch);
    list_splice(&batch, &w->batch); /* done() may free `w` */
    w->done(w);
    while (!list_empty(&batch)) {
        struct work *next = LIST_FIRST(&batch, struct work, link);
        list_remove(&next->link);
        next->done(next);
    }
}

static void fill_batch(struct work_queue *q, struct work *first)
{
    for (unsigned n = 1; n < WORK_BATCH_MAX && !list_empty(&q->waiting); n++) {
        struct work *next = LIST_FIRST(&q->waiting, struct work, link);
        if (!next->is_short)
            return;
        list_remove(&next->link);
        list_add_tail(&first->batch, &next->link);
    }
}

static void start_next(struct work_queue *q)
{
    while (q->running < WORKS_MAX && !list_empty(&q->waiting)) {
        struct work *w = LIST_FIRST(&q->waiting, struct work, link);
        list_remove(&w->link);
        if (w->is_short)
            fill_batch(q, w);
        q->running++;
        int rv = uv_queue_work(loop_uv(w->loop), &w->req, on_run, on_done);
        assert(rv == 0); /* fails for a NULL callback alone */
    }
}

static void enqueue(struct work *w)
{
    struct work_queue *q = loop_work_queue(w->loop);
    assert(loop_uv(w->loop) != NULL);
    list_init(&w->batch);
    list_add_tail(&q->waiting, &w->link);
    start_next(q);
}

void work_start(struct work *w, struct loop *l, void (*run)(struct work *w),
                void (*done)(struct work *w))
{
    *w = (struct work){.loop = l, .run = run, .done = done};
    enqueue(w);
}

void work_start_short(struct work *w, struct loop *l, void (*run)(struct work *w),
                      void (*done)(struct work *w))
{
    *w = (struct work){.loop = l, .run = run, .done = done, .is_short = true};
    enqueue(w);
}
