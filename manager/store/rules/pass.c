/* pass.c - see pass.h. */
#include "manager/store/rules/pass.h"

#include "common/log.h"
#include "common/mem.h"
#include "manager/store/rules/recovery.h"
#include "manager/store/store.h"

#define GRACE_LOOK_MS 100 /* whether the grace period after a restore has ended */

/* Outlives its module if it must: the one thing a verdict finds. */
struct flight {
    struct pass *pass; /* NULL: the module is gone */
    bool more;
};

static void on_verdict(void *arg, int rv, const struct err *e)
{
    struct flight *flight = arg;
    struct pass *p = flight->pass;
    bool more = flight->more;
    free(flight);
    if (p == NULL)
        return;
    p->flight = NULL;
    if (p->on_verdict != NULL)
        p->on_verdict(p, rv, e);
    if (rv < 0) {
        throttle_log(&p->failures, loop_now_ms(p->timer.loop), LOG_WARN,
                     "%s: change failed: %s -> retrying", p->name, e->msg);
        p->failed(p);
        timer_start(&p->timer, PASS_RETRY_MS);
    } else if (more) {
        timer_start(&p->timer, 0);
    } else if (p->marked) {
        timer_start(&p->timer, PASS_GATHER_MS);
    }
}

static void on_timer(struct timer *t)
{
    struct pass *p = CONTAINER_OF(t, struct pass, timer);
    if (store_is_in_grace(p->store)) {
        timer_start(t, GRACE_LOOK_MS);
        return;
    }
    p->marked = false;
    Change *c = change_new(loop_wall_ns(t->loop));
    bool more = p->decide(p, c);
    if (change_is_empty(c)) {
        change_free(c);
        if (more)
            timer_start(&p->timer, 0);
        return;
    }
    p->flight = xcalloc(1, sizeof(*p->flight));
    *p->flight = (struct flight){.pass = p, .more = more};
    store_update(p->store, c, on_verdict, p->flight);
}

void pass_init(struct pass *p, struct loop *loop, struct store *store, const char *name,
               bool (*decide)(struct pass *p, Change *c), void (*failed)(struct pass *p))
{
    *p = (struct pass){.store = store, .name = name, .decide = decide, .failed = failed};
    timer_init(&p->timer, loop, on_timer);
}

void pass_done(struct pass *p)
{
    timer_stop(&p->timer);
    if (p->flight != NULL)
        p->flight->pass = NULL;
}

void pass_mark(struct pass *p)
{
    p->marked = true;
    if (p->flight == NULL && !timer_running(&p->timer))
        timer_start(&p->timer, PASS_GATHER_MS);
}
