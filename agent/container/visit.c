/* visit.c - see visit.h. advance() tells the whole story; callbacks only bring it news. */
#include "agent/container/visit.h"

#include "agent/image/image.h"
#include "agent/standalone/standalone.h"
#include "common/json.h"
#include "common/mem.h"

/* Between the end of its first process and our hearing of it a container can be reached in neither
 * way. That takes a moment, or as long as the kernel needs to unmount it. */
#define AGAIN_MS  50
#define TRIES_MAX 600

enum visit_step { WAITING, PAUSING, MOUNTING, OPENING, THERE, UNPAUSING };

struct visit {
    struct list link; /* in the unit's */
    struct unit *unit;
    unsigned wants, tries;
    const struct visit_ops *ops;
    void *arg;

    enum visit_step step;
    struct timer kick; /* of advance() */
    bool busy;         /* a step is on its way, and brings us back */
    bool holds, has_paused, owes_checks, is_told, is_over;
    struct err failure;

    char **layers;
    struct launch launch;
    struct access access;
};

static void advance(struct timer *t);

static void kick(struct visit *v)
{
    timer_start(&v->kick, 0);
}

struct visit *visit_begin(struct runner *r, const char *ref, unsigned wants,
                          const struct visit_ops *ops, void *arg, struct err *e)
{
    struct unit *u = unit_by_ref(r, ref, e);
    if (u == NULL)
        return NULL;
    if (u->torn_down != NULL || u->phase >= UNIT_REMOVING ||
        (u->standalone != NULL && u->standalone->must_remove)) {
        err_set(e, ERR_EXISTS, "container %s is being removed", u->record.name);
        return NULL;
    }
    struct visit *v = xcalloc(1, sizeof(*v));
    *v = (struct visit){.unit = unit_ref(u), .wants = wants, .ops = ops, .arg = arg};
    list_add_tail(&u->visits, &v->link);
    timer_init(&v->kick, r->loop, advance);
    kick(v);
    return v;
}

void visit_yield(struct visit *v)
{
    struct unit *u = v->unit;
    if (!v->holds)
        return;
    v->holds = false;
    visits_wake(u);
    if (u->standalone != NULL && !unit_is_dead(u))
        standalone_advance(u->standalone);
}

void visit_end(struct visit *v)
{
    v->is_over = true;
    kick(v);
}

bool visits_hold(const struct unit *u)
{
    LIST_FOR_EACH(v, &u->visits, struct visit, link)
        if (v->holds)
            return true;
    return false;
}

bool visits_use_volumes(const struct unit *u)
{
    LIST_FOR_EACH(v, &u->visits, struct visit, link)
        if ((v->wants & ACCESS_MOUNTS) != 0 && v->step >= OPENING)
            return true;
    return false;
}

void visits_wake(struct unit *u)
{
    LIST_FOR_EACH(v, &u->visits, struct visit, link)
        if (v->step == WAITING)
            kick(v);
}

bool visits_evict(struct unit *u)
{
    LIST_FOR_EACH(v, &u->visits, struct visit, link) {
        err_set(&v->failure, ERR_EXISTS, "container %s is being removed", u->record.name);
        kick(v);
    }
    return !list_empty(&u->visits);
}

/* ---------------------------------------------------------------- news */

static void on_step(void *arg, int rv, const struct err *e)
{
    struct visit *v = arg;
    v->busy = false;
    if (rv < 0 && v->failure.code == 0)
        err_set(&v->failure, rv, "%s", e != NULL ? e->msg : err_name(rv));
    kick(v);
}

static void on_mounted(struct unit *u, int rv, const struct err *e)
{
    prepare_free_scratch(u);
    LIST_FOR_EACH(v, &u->visits, struct visit, link)
        if (v->step == MOUNTING)
            on_step(v, rv, e);
}

static void on_paused(void *arg, int rv, const struct err *e)
{
    struct visit *v = arg;
    v->has_paused = rv == 0;
    if (rv == 0)
        unit_event(v->unit, "pause");
    on_step(v, rv == ERR_PRECONDITION ? 0 : rv, e); /* it has ended: as still as can be */
}

static void on_unpaused(void *arg, int rv, const struct err *e)
{
    struct visit *v = arg;
    if (rv == 0)
        unit_event(v->unit, "unpause");
    on_step(v, 0, e); /* else it has ended meanwhile */
}

static void on_opened(void *arg, int rv, const struct err *e)
{
    struct visit *v = arg;
    launch_done(&v->launch);
    strv_free(STEAL(v->layers));
    if (rv < 0 || v->is_over || v->failure.code != 0)
        access_done(&v->access);
    if (rv == ERR_UNAVAILABLE && ++v->tries < TRIES_MAX) {
        v->busy = false;
        v->step = WAITING;
        visit_yield(v);
        timer_start(&v->kick, AGAIN_MS);
        return;
    }
    on_step(v, rv, e);
    v->step = THERE;
    visits_wake(v->unit);
    if (v->is_over || v->failure.code != 0)
        return;
    v->ops->arrived(v->arg, &v->access);
    access_done(&v->access);
}

/* ---------------------------------------------------------------- the story */

static struct container_info info_of(const struct unit *u)
{
    struct container_info info = {.state = CONTAINER_EXITED};
    (void)runtime_inspect(u->runner->runtime, u->id, &info, NULL); /* it may never have been made */
    return info;
}

static bool may_begin(const struct visit *v)
{
    const struct unit *u = v->unit;
    const struct standalone *s = u->standalone;
    bool rests = info_of(u).state == CONTAINER_EXITED;
    if (s != NULL && s->stage != (rests ? STAGE_IDLE : STAGE_RUNNING))
        return false;
    if (s != NULL && rests && s->o->is_wanted && !timer_running(&s->delay))
        return false; /* its start has waited longer */
    LIST_FOR_EACH(other, &u->visits, struct visit, link)
        if (other->holds && (other->step < THERE || rests || (v->wants & VISIT_PAUSED) != 0))
            return false;
    return true;
}

static int open_files(struct visit *v, struct err *e)
{
    struct unit *u = v->unit;
    struct runner *r = u->runner;
    const struct image *image = image_resolve(r->images, u->record.image_id, e);
    if (image == NULL)
        return e->code;
    v->layers = image_layer_dirs(r->images, image);
    if (launch_make(&v->launch, u->id, STANDALONE_NOTE, &u->record, &r->limits, v->layers,
                    unit_volumes_sources(u), NULL, r->dns.text, e) < 0)
        return e->code;
    v->launch.spec.lasting = u->standalone != NULL;
    if (u->standalone != NULL)
        sharing_launch(u->standalone, &v->launch.spec);
    v->busy = true;
    runtime_access(r->runtime, &v->launch.spec, v->wants, &v->access, on_opened, v);
    return 0;
}

static bool is_at_rest(const struct unit *u)
{
    return u->standalone != NULL ? u->standalone->stage == STAGE_IDLE : u->phase == UNIT_ENDED;
}

static void advance_in(struct visit *v)
{
    struct unit *u = v->unit;
    const struct container_info info = info_of(u);
    switch (v->step) {
    case WAITING:
        if (!may_begin(v))
            return; /* visits_wake() brings us back */
        v->holds = true;
        v->step = PAUSING;
        v->busy = (v->wants & VISIT_PAUSED) != 0 && info.state == CONTAINER_RUNNING && !info.paused;
        if (v->busy) {
            v->owes_checks = health_suspend(&u->health); /* the frozen cannot answer */
            runtime_pause_for_now(u->runner->runtime, u->id, on_paused, v);
            return;
        }
        /* fall through */
    case PAUSING:
        v->step = MOUNTING;
        /* A volume is mounted only while a container needs it. */
        v->busy = (v->wants & ACCESS_MOUNTS) != 0 && is_at_rest(u) &&
                  (u->standalone != NULL || unit_has_volumes(u));
        if (v->busy) {
            prepare_volumes(u, VOLUMES_AS_THEY_ARE, on_mounted);
            return;
        }
        /* fall through */
    case MOUNTING:
        v->step = OPENING;
        if (open_files(v, &v->failure) < 0)
            kick(v);
        return;
    default:
        return;
    }
}

static void leave(struct visit *v)
{
    struct unit *u = v->unit;
    if (v->owes_checks && u->phase == UNIT_RUNNING && !u->stopping && !info_of(u).paused)
        health_resume(&u->health);
    visit_yield(v);
    list_remove(&v->link);
    timer_stop(&v->kick);
    strv_free(v->layers);
    if (u->awaits_visitors && list_empty(&u->visits))
        teardown_go_on(u);
    else if (list_empty(&u->visits) && is_at_rest(u))
        (void)unit_volumes_detach(u, NULL);
    unit_unref(u);
    v->ops->left(v->arg);
    free(v);
}

static void advance(struct timer *t)
{
    struct visit *v = CONTAINER_OF(t, struct visit, kick);
    struct unit *u = v->unit;
    if (v->busy && v->step == MOUNTING && (v->is_over || v->failure.code != 0))
        u->volumes.cancel = true; /* a removal, or swarmd's shutdown, waits for this visit */
    if (v->busy)
        return;
    if (v->is_over && v->has_paused) {
        v->has_paused = false;
        v->step = UNPAUSING;
        v->busy = true;
        runtime_unpause(u->runner->runtime, u->id, on_unpaused, v);
    } else if (v->is_over) {
        leave(v);
    } else if (v->failure.code == 0) {
        advance_in(v);
    } else if (!v->is_told) {
        v->is_told = true;
        v->ops->failed(v->arg, &v->failure);
    }
}
