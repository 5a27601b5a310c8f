/* standalone.c - see standalone.h. advance() tells the whole story; callbacks only bring it news.
 */
#include "agent/standalone/standalone.h"

#include <assert.h>
#include <signal.h>
#include <stdio.h>

#include "agent/container/connect.h"
#include "agent/container/container_log.h"
#include "agent/container/visit.h"
#include "agent/image/reclaim.h"
#include "agent/standalone/restart_policy.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/utf8.h"
#include "proto/message.h"

#define EXIT_NOT_STARTED 128 /* Docker's, where no program was even tried */

static void advance(struct standalone *s);

/* ---------------------------------------------------------------- making and ending */

static void on_kick(struct defer *d)
{
    struct standalone *s = CONTAINER_OF(d, struct standalone, kick);
    if (!unit_is_dead(s->unit) && s->unit->runner->is_resumed)
        advance(s);
}

static void on_delay(struct timer *t)
{
    standalone_advance(CONTAINER_OF(t, struct standalone, delay));
}

struct standalone *standalone_new(struct runner *r, Standalone *o)
{
    struct standalone *s = xcalloc(1, sizeof(*s));
    struct unit *u = s->unit = unit_new(r);
    s->o = o;
    s->stage = STAGE_IDLE;
    s->rows = (uint16_t)o->rows;
    s->cols = (uint16_t)o->cols;
    list_init(&s->rewirings);
    defer_init(&s->kick, r->loop, on_kick);
    timer_init(&s->delay, r->loop, on_delay);
    timer_init(&s->ask_again, r->loop, attachment_on_ask_again);
    timer_init(&s->save_again, r->loop, standalone_on_save_again);
    snprintf(u->id, sizeof(u->id), "%s", o->id);
    u->standalone = s;
    u->phase = UNIT_ENDED;
    u->claimed = true; /* no sweep of tasks takes it */
    u->record.name = xstrdup(o->name);
    u->record.image_id = xstrdup(o->image_id);
    attachment_place(s);
    r->n_standalones++;
    return s;
}

void standalone_stop_timers(struct standalone *s)
{
    defer_cancel(&s->kick);
    timer_stop(&s->delay);
    timer_stop(&s->ask_again);
    timer_stop(&s->save_again);
}

void standalone_free(struct standalone *s)
{
    standalone_stop_timers(s);
    standalone_drop_joiners(s);
    rewire_free_all(s);
    s->unit->record.spec = NULL; /* it was ours */
    message_wipe_free(s->o);     /* people put passwords into the environment */
    free(s);
}

/* ---------------------------------------------------------------- news */

void standalone_advance(struct standalone *s)
{
    defer_call(&s->kick);
}

static void note_failure(struct standalone *s, const struct err *failure)
{
    if (failure != NULL && s->failure.code == 0)
        s->failure = *failure;
}

void standalone_step_done(struct standalone *s, const struct err *failure)
{
    s->busy = false;
    if (failure != NULL && !rewire_fail(s, failure))
        note_failure(s, failure);
    standalone_advance(s);
}

void standalone_abort(struct standalone *s, const struct err *why)
{
    rewire_abort(s, why);
    if (s->stage < STAGE_ADDRESSING || s->stage > STAGE_CONNECTING)
        return;
    note_failure(s, why);
    s->unit->volumes.cancel = true;
    attachment_cancel(s);
    connect_cancel(s->unit);
    standalone_advance(s);
}

static void on_step(struct unit *u, int rv, const struct err *e)
{
    struct err failure;
    if (rv < 0) {
        failure = *e;
        failure.code = rv;
    }
    standalone_step_done(u->standalone, rv < 0 ? &failure : NULL);
}

static void on_runtime(void *arg, int rv, const struct err *e)
{
    struct unit *u = arg;
    if (!unit_is_dead(u))
        on_step(u, rv, e);
    unit_unref(u);
}

static void on_made(void *arg, int rv, const struct err *e)
{
    struct unit *u = arg;
    if (rv == 0)
        u->phase = UNIT_NETWORK; /* something of it lives */
    on_runtime(u, rv, e);
}

static void on_disconnected(struct unit *u)
{
    if (!unit_is_dead(u))
        standalone_step_done(u->standalone, NULL);
}

void standalone_on_exit(struct standalone *s)
{
    struct unit *u = s->unit;
    struct err e;
    u->phase = UNIT_ENDED;
    timer_stop(&u->grace);
    health_stop(&u->health);
    err_set(&e, ERR_UNAVAILABLE, "the container ended before it was started");
    standalone_abort(s, &e);
    standalone_advance(s);
}

bool standalone_is_active(const struct standalone *s)
{
    return s->o->is_wanted || (s->stage > STAGE_IDLE && s->stage < STAGE_REMOVING);
}

/* ---------------------------------------------------------------- the way up */

/* The layers of its image, which nobody can remove while the container is there. */
static int find_layers(struct unit *u, struct err *e)
{
    const struct image *image = image_resolve(u->runner->images, u->record.image_id, e);
    if (image == NULL)
        return e->code;
    u->layers = image_layer_dirs(u->runner->images, image);
    image_mark_used(u->runner->images, image->id);
    return 0;
}

static void get_volumes(struct standalone *s, enum volumes_mode mode)
{
    struct err e;
    s->busy = true;
    if (find_layers(s->unit, &e) < 0)
        standalone_step_done(s, &e);
    else
        prepare_volumes(s->unit, mode, on_step);
}

void standalone_begin(struct standalone *s)
{
    s->stage = STAGE_NEW;
    s->is_dirty = true;
    get_volumes(s, VOLUMES_FILL);
}

static void make(struct standalone *s)
{
    struct unit *u = s->unit;
    struct err e;
    s->busy = true;
    if (sharing_check(s, &e) < 0 ||
        launch_make(&u->launch, u->id, STANDALONE_NOTE, &u->record, &u->runner->limits, u->layers,
                    unit_volumes_sources(u), NULL, u->host_resolv, &e) < 0 ||
        unit_log_launch(u, &e) < 0) {
        standalone_step_done(s, &e);
        return;
    }
    u->launch.spec.lasting = true;
    sharing_launch(s, &u->launch.spec);
    runtime_create(u->runner->runtime, &u->launch.spec, on_made, unit_ref(u));
}

static void let_go(struct standalone *s)
{
    struct unit *u = s->unit;
    s->busy = true;
    u->phase = UNIT_CREATED;
    standalone_join_all(s);
    runtime_start(u->runner->runtime, u->id, on_runtime, unit_ref(u));
}

static void begun(struct standalone *s)
{
    struct unit *u = s->unit;
    if (!(u->stopping &&
          s->by_command)) { /* else who asked after the stop waits for the next run */
        s->by_command = false;
        waiters_settle(&u->waiters, UNTIL_STARTED, 0, NULL);
    }
    if (u->phase != UNIT_ENDED) {
        u->phase = UNIT_RUNNING;
        health_begin(&u->health, s->o->spec->container->health);
    }
    unit_log_update(u);
    unit_event(u, "start");
    if (s->is_restart && !s->by_command) {
        s->is_restart = false;
        unit_event(u, "restart");
    }
    attachment_on_running(s);
    if (u->stopping) /* asked for while it was being let go */
        run_halt(u, u->halt_signo, u->halt_grace_ns);
}

/* ---------------------------------------------------------------- the way down */

static void take_end(struct standalone *s, const struct container_info *info)
{
    CLEANUP(freep) char *error = utf8_mend(info->error != NULL ? info->error : "");
    s->o->started_ns = info->started_ns != 0 ? info->started_ns : s->o->started_ns;
    s->o->finished_ns = info->finished_ns;
    s->o->exit_code = info->exit_code;
    s->o->oom_killed = info->oom_killed;
    field_set(&s->o->error, error);
}

static void note_end(struct standalone *s)
{
    struct unit *u = s->unit;
    struct container_info info = {0};
    (void)runtime_inspect(u->runner->runtime, u->id, &info, NULL); /* it may never have been made */
    if (s->failure.code == 0) {
        take_end(s, &info);
        if (info.oom_killed)
            unit_event(u, "oom");
        unit_event(u, "die");
        if (s->is_restart)
            unit_event(u, "stop");
        return;
    }
    CLEANUP(freep) char *error = utf8_mend(s->failure.msg);
    bool has_no_program = info.never_ran && (info.exit_code == 126 || info.exit_code == 127) &&
                          info.finished_ns >= s->began_ns;
    s->o->exit_code = has_no_program ? info.exit_code : EXIT_NOT_STARTED;
    s->o->oom_killed = false;
    field_set(&s->o->error, error);
    log_warn("container %.12s: not started: %s", u->id, error);
    if (s->failure.code == ERR_CANCELED)
        return; /* by a command, which has seen to the rest */
    waiters_settle(&u->waiters, UNTIL_STARTED, s->o->exit_code, &s->failure);
    standalone_drop_joiners(s);
    if (s->by_command)
        s->o->is_wanted = s->by_command = s->is_restart = false;
}

/* Whether another run follows this one, and when. */
static void plan_next(struct standalone *s)
{
    Standalone *o = s->o;
    if (s->by_command)
        return;
    o->is_wanted = restart_after_exit(o);
    if (!o->is_wanted || s->unit->runner->holds_restarts)
        return;
    o->restarts++;
    s->delay_ms =
        restart_delay_ms(s->delay_ms, s->failure.code == 0 ? o->finished_ns - o->started_ns : 0);
    timer_start(&s->delay, s->delay_ms);
    log_info("container %.12s: ended with %d -> started again in %llu ms", s->unit->id,
             o->exit_code, (unsigned long long)s->delay_ms);
}

static void come_to_rest(struct standalone *s)
{
    struct unit *u = s->unit;
    u->stopping = false;
    s->failure.code = 0;
    if (s->o->is_wanted)
        return;
    if (s->o->auto_remove) {
        s->must_remove = true;
        u->keeps_volumes = false;
    }
    if (!s->must_remove)
        unit_event(u, s->o->was_stopped && !u->was_killed ? "stop" : RUNNER_AT_REST);
}

static void on_torn_down(struct unit *u, int rv, const struct err *e)
{
    if (rv < 0)
        on_step(u, rv, e);
    else
        standalone_delete_file(u->standalone);
}

static void removed(struct standalone *s)
{
    struct unit *u = s->unit;
    struct runner *r = u->runner;
    if (s->failure.code != 0 && s->was_made) { /* it stays, and may be removed again */
        waiters_settle(&u->waiters, UNTIL_REMOVED, s->o->exit_code, &s->failure);
        waiters_release(&u->waiters);
        s->failure.code = 0;
        s->must_remove = false;
        s->stage = STAGE_IDLE;
        u->phase = UNIT_ENDED;
        return;
    }
    if (s->was_made)
        unit_event(u, "destroy");
    waiters_settle(&u->waiters, UNTIL_MADE, 0, &s->failure);
    waiters_settle(&u->waiters, UNTIL_REMOVED | UNTIL_EXIT | UNTIL_AT_REST, s->o->exit_code, NULL);
    r->n_standalones--;
    unit_drop(u);
    image_gc(r->images);
}

/* ---------------------------------------------------------------- the story */

static void enter(struct standalone *s, enum stage stage)
{
    s->stage = stage;
    standalone_advance(s);
}

static void advance_new(struct standalone *s)
{
    prepare_free_scratch(s->unit);
    if (s->failure.code != 0) {
        s->must_remove = true;
        enter(s, STAGE_IDLE);
    } else if (s->is_dirty) {
        standalone_save(s);
    } else if (!s->is_saving) {
        s->was_made = true;
        s->unit->keeps_volumes = true;
        enter(s, STAGE_IDLE);
        unit_event(s->unit, "create");
        waiters_settle(&s->unit->waiters, UNTIL_MADE, 0, NULL);
    }
}

static void advance_idle(struct standalone *s)
{
    struct unit *u = s->unit;
    if (!s->o->is_wanted && s->o->n_places > 0) { /* stopped between two runs */
        enter(s, STAGE_RELEASING);
        attachment_release_all(s);
    } else if (s->must_remove && !s->is_saving) {
        s->stage = STAGE_REMOVING;
        s->busy = true;
        u->phase = UNIT_REMOVING;
        timer_stop(&s->save_again);
        standalone_drop_joiners(s);
        teardown_begin(u, TEARDOWN_STOP_ON_ERROR, on_torn_down);
    } else if (!s->o->is_wanted) {
        if (list_empty(&u->visits)) /* they were mounted to be filled */
            (void)unit_volumes_detach(u, NULL);
        waiters_settle(&u->waiters, UNTIL_AT_REST, s->o->exit_code, NULL);
    } else if (!timer_running(&s->delay) && !visits_hold(u) &&
               (s->by_command || !u->runner->holds_restarts)) {
        s->began_ns = loop_wall_ns(u->runner->loop);
        enter(s, STAGE_ADDRESSING);
    }
}

static void advance_up(struct standalone *s)
{
    struct unit *u = s->unit;
    switch (s->stage) {
    case STAGE_ADDRESSING:
        if (places_missing(s) != NULL) {
            attachment_ask(s, places_missing(s));
            return;
        }
        s->stage = STAGE_MOUNTING;
        get_volumes(s, VOLUMES_AS_THEY_ARE);
        return;
    case STAGE_MOUNTING:
        s->stage = STAGE_MAKING;
        make(s);
        return;
    case STAGE_MAKING:
        enter(s, STAGE_CONNECTING);
        s->busy = launch_net(u->record.spec) == NET_PRIVATE;
        if (s->busy)
            connect_begin(u, on_step);
        return;
    case STAGE_CONNECTING:
        if (s->is_saving)
            return; /* the next swarmd must know that it runs, and at which addresses */
        s->stage = STAGE_STARTING;
        let_go(s);
        return;
    default:
        assert(s->stage == STAGE_STARTING);
        prepare_free_scratch(u);
        enter(s, STAGE_RUNNING);
        begun(s);
    }
}

static void advance_down(struct standalone *s)
{
    struct unit *u = s->unit;
    switch (s->stage) {
    case STAGE_RUNNING:
    case STAGE_ENDING:
        if (u->phase != UNIT_ENDED)
            return; /* standalone_on_exit() brings us back */
        prepare_free_scratch(u);
        s->stage = STAGE_CLEARING;
        s->busy = true;
        note_end(s);
        plan_next(s);
        disconnect(u, on_disconnected);
        return;
    case STAGE_CLEARING:
        unit_forget_addresses(u);
        s->o->keeps_resolver = s->o->keeps_way_out = false;
        enter(s, STAGE_RELEASING);
        if (!s->o->is_wanted)
            attachment_release_all(s);
        return;
    default:
        assert(s->stage == STAGE_RELEASING);
        s->busy = unit_volumes_detach(u, on_disconnected);
        if (s->busy || !attachment_tell_released(s))
            return;
        come_to_rest(s);
        waiters_settle(&u->waiters, UNTIL_EXIT, s->o->exit_code, NULL);
        LIST_FOR_EACH(w, &u->waiters, struct waiter, link)
            w->until = w->until == UNTIL_LATER_EXIT ? UNTIL_EXIT : w->until;
        if (!s->must_remove)
            standalone_save(s);
        enter(s, STAGE_IDLE);
    }
}

/* Does what can be done now, starts at most one step, and returns. */
static void advance(struct standalone *s)
{
    struct unit *u = unit_ref(s->unit);
    if (s->busy || rewire_advance(s)) {
        /* only answers may go out */
    } else if (s->stage == STAGE_NEW) {
        advance_new(s);
    } else if (s->stage == STAGE_IDLE) {
        advance_idle(s);
    } else if (s->stage <= STAGE_STARTING && s->failure.code != 0) {
        enter(s, STAGE_ENDING);
        if (u->phase != UNIT_ENDED)
            run_signal(u, SIGKILL);
    } else if (s->stage <= STAGE_STARTING) {
        advance_up(s);
    } else if (s->stage < STAGE_REMOVING) {
        advance_down(s);
    } else {
        removed(s);
    }
    if (!s->is_saving)
        waiters_release(&u->waiters);
    visits_wake(u);
    unit_unref(u);
}

/* ---------------------------------------------------------------- after a restart of swarmd */

void standalone_found(struct standalone *s, const struct container_info *info)
{
    struct unit *u = s->unit;
    if (info->state == CONTAINER_RUNNING) {
        s->stage = STAGE_RUNNING;
        u->phase = UNIT_RUNNING;
        if (!info->paused)
            health_begin(&u->health, s->o->spec->container->health);
    } else if (info->state == CONTAINER_CREATED) { /* nobody was told that it runs */
        s->stage = STAGE_CONNECTING;
        u->phase = UNIT_CREATED;
        err_set(&s->failure, ERR_UNAVAILABLE, "swarmd was stopped while it started the container");
    } else if (info->lost ? s->o->is_wanted : info->finished_ns > s->o->finished_ns) {
        take_end(s, info);
        s->o->started_ns = s->o->started_ns != 0 ? s->o->started_ns : info->created_ns;
        s->is_dirty = true;
    }
}

void standalone_resume(struct standalone *s)
{
    Standalone *o = s->o;
    standalone_advance(s);
    s->by_command = o->is_restarting;
    if (s->stage == STAGE_RUNNING && o->is_halting)
        run_halt(s->unit, run_stop_signal(s->unit), run_grace_ns(s->unit));
    if (s->stage == STAGE_RUNNING)
        rewire_mend(s);
    if (s->stage != STAGE_IDLE)
        return;
    bool is_wanted = s->by_command || restart_with_daemon(o);
    if (o->auto_remove && o->finished_ns != 0 && !is_wanted) {
        s->must_remove = true;
        s->unit->keeps_volumes = false;
    }
    if (is_wanted)
        log_info("container %.12s: does not run -> started, as its restart policy says", o->id);
    s->is_dirty |=
        is_wanted != (bool)o->is_wanted || o->is_halting || o->keeps_resolver || o->keeps_way_out;
    o->keeps_resolver = o->keeps_way_out = false;
    o->is_wanted = is_wanted;
    o->was_stopped &= !is_wanted;
    if (s->is_dirty)
        standalone_save(s);
}
