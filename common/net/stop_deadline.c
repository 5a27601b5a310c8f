/* stop_deadline.c - see stop_deadline.h. */
#include "common/net/stop_deadline.h"

#include <unistd.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/net/stream_internal.h"

#define TICK_MS        1000
#define LINGER_S       3
#define ALARM_LATER_S  5
#define LIST_BYTES_MAX 1000

/* NULL: the handle is no stream's. Only a stream's handle points to the stream around it. */
static struct stream *stream_of(const uv_handle_t *h)
{
    bool is_inside = (uintptr_t)h->data + offsetof(struct stream, uv) == (uintptr_t)h;
    return is_inside && (h->type == UV_TCP || h->type == UV_NAMED_PIPE) ? h->data : NULL;
}

/* A stream that its owner has forgotten stays open, so that the leak shows at the deadline. */
static void close_if_lingering(uv_handle_t *h, void *arg)
{
    (void)arg;
    struct stream *s = stream_of(h);
    if (s != NULL && s->state == STREAM_LINGERING)
        stream_close(s);
}

static void describe(uv_handle_t *h, void *arg)
{
    struct buf *list = arg;
    const struct stream *s = stream_of(h);
    if (list->len > LIST_BYTES_MAX || h->type == UV_SIGNAL || !uv_has_ref(h))
        return;
    if (s != NULL)
        buf_addf(list, ", stream %s (%zu bytes queued)", s->peer, stream_queued_bytes(s));
    else if (uv_is_active(h))
        buf_addf(list, ", %s", h->type == UV_ASYNC ? "thread" : uv_handle_type_name(h->type));
}

static void on_tick(struct timer *t)
{
    struct stop_deadline *d = CONTAINER_OF(t, struct stop_deadline, tick);
    uv_loop_t *uv = loop_uv(t->loop);
    if (++d->elapsed_s >= LINGER_S)
        uv_walk(uv, close_if_lingering, NULL);
    if (d->elapsed_s < d->limit_s) {
        timer_start(t, TICK_MS);
        return;
    }
    CLEANUP(buf_done) struct buf list = {0};
    uv_walk(uv, describe, &list);
    log_error("%s missed its stop deadline of %u s -> exiting anyway; still open: %u disk, DNS or "
              "socket operations%s",
              d->program, d->limit_s, uv->active_reqs.count, buf_str(&list));
    uv_stop(uv);
}

void stop_deadline_start(struct stop_deadline *d, struct loop *l, const char *program,
                         unsigned limit_s)
{
    *d = (struct stop_deadline){.program = program, .limit_s = limit_s};
    timer_init(&d->tick, l, on_tick);
    timer_start(&d->tick, TICK_MS);
    (void)alarm(limit_s + ALARM_LATER_S); /* it replaces an earlier one */
}

bool stop_deadline_finish(struct stop_deadline *d)
{
    (void)alarm(0); /* it would outlive the execve() of a restart */
    timer_stop(&d->tick);
    return d->elapsed_s < d->limit_s;
}
