/* serial.c - see serial.h. */
#include "agent/swarmd/network/serial.h"

#include <assert.h>
#include <uv.h>

#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/work.h"

struct serial {
    const struct serial_ops *ops;
    void *arg;
    uv_async_t woken; /* the thread has put something into `done` */

    uv_mutex_t mutex;
    uv_cond_t work;
    struct list waiting, done; /* these and `closing` are under the mutex */
    bool closing;

    void (*closed)(void *arg);
    void *closed_arg;
};

static void cancel_all(struct list *jobs)
{
    LIST_FOR_EACH(j, jobs, struct serial_job, link)
        j->canceled = true;
}

static void run_thread(void *arg)
{
    struct serial *s = arg;
    uv_mutex_lock(&s->mutex);
    for (bool closing = false; !closing;) {
        while (list_empty(&s->waiting) && !s->closing)
            uv_cond_wait(&s->work, &s->mutex);
        struct list jobs;
        list_init(&jobs);
        closing = s->closing;
        if (s->ops->singly && !closing) {
            struct list *first = s->waiting.next; /* there is one: it was waited for */
            list_remove(first);
            list_add_tail(&jobs, first);
        } else {
            list_splice(&jobs, &s->waiting);
        }
        uv_mutex_unlock(&s->mutex);

        if (closing)
            cancel_all(&jobs);
        else
            s->ops->run(s->arg, &jobs);

        uv_mutex_lock(&s->mutex);
        list_splice(&s->done, &jobs);
        uv_async_send(&s->woken);
    }
    uv_mutex_unlock(&s->mutex);
}

/* ---- back on the loop ---- */

static void on_handle_closed(uv_handle_t *h)
{
    struct serial *s = CONTAINER_OF((uv_async_t *)h, struct serial, woken);
    void (*closed)(void *arg) = s->closed;
    void *arg = s->closed_arg;
    uv_cond_destroy(&s->work);
    uv_mutex_destroy(&s->mutex);
    free(s);
    closed(arg);
}

static void on_woken(uv_async_t *a)
{
    struct serial *s = CONTAINER_OF(a, struct serial, woken);
    struct list done;
    list_init(&done);
    uv_mutex_lock(&s->mutex);
    list_splice(&done, &s->done);
    uv_mutex_unlock(&s->mutex);

    LIST_FOR_EACH(j, &done, struct serial_job, link) {
        list_remove(&j->link);
        s->ops->done(s->arg, j);
    }
}

static void on_thread_ended(void *arg)
{
    struct serial *s = arg;
    on_woken(&s->woken); /* closing the handle would drop a wake-up that is still pending */
    uv_close((uv_handle_t *)&s->woken, on_handle_closed);
}

/* ---- the front door ---- */

struct serial *serial_new(struct loop *loop, const struct serial_ops *ops, void *arg)
{
    struct serial *s = xcalloc(1, sizeof(*s));
    s->ops = ops;
    s->arg = arg;
    list_init(&s->waiting);
    list_init(&s->done);
    if (uv_mutex_init(&s->mutex) != 0 || uv_cond_init(&s->work) != 0 ||
        uv_async_init(loop_uv(loop), &s->woken, on_woken) != 0)
        fail_stop("network: cannot start a thread");
    work_start(loop, WORK_THREAD, run_thread, on_thread_ended, s);
    return s;
}

void serial_submit(struct serial *s, struct serial_job *job)
{
    job->canceled = false;
    uv_mutex_lock(&s->mutex);
    assert(!s->closing);
    list_add_tail(&s->waiting, &job->link);
    uv_cond_signal(&s->work);
    uv_mutex_unlock(&s->mutex);
}

void serial_close(struct serial *s, void (*closed)(void *arg), void *arg)
{
    uv_mutex_lock(&s->mutex);
    assert(!s->closing);
    s->closing = true;
    s->closed = closed;
    s->closed_arg = arg;
    uv_cond_signal(&s->work);
    uv_mutex_unlock(&s->mutex);
}
