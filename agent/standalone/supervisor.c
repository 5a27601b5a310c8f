/* supervisor.c - see supervisor.h. on_moved() records what happens to the container. advance()
 * runs from the loop, and asks the life cycle for what commands and the restart policy want. */
#include "agent/standalone/supervisor.h"

#include <string.h>

#include "agent/container/admission/admit.h"
#include "agent/container/health_check.h"
#include "agent/container/spec/launch_standalone.h"
#include "agent/standalone/links.h"
#include "agent/standalone/restart_policy.h"
#include "agent/standalone/transient.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/utf8.h"
#include "proto/message.h"

#define EXIT_NOT_STARTED 128 /* Docker's, where no program was even tried */

/* ---------------------------------------------------------------- what the life cycle asks */

/* Its addresses, one network after the other. */
static int prepare(struct container *c, struct err *e)
{
    struct standalone *s = c->owner;
    if (s->busy || s->failure.code != 0) /* advance() cancels the run if a step fails */
        return CONTAINER_WAIT;
    const NetworkAttachment *missing = places_missing(s);
    if (missing == NULL) {
        const Standalone all = sharing_with_joined(c->runner, s->o);
        return container_admit(c, &all, e);
    }
    attachment_ask(s, missing);
    return CONTAINER_WAIT;
}

static int configure(struct container *c, struct container_spec *spec, struct err *e)
{
    struct standalone *s = c->owner;
    spec->note = STANDALONE_NOTE;
    spec->lasting = true;
    sharing_launch(s, spec);
    if (spec != &c->draft.launch.spec) /* a visit starts no process */
        return 0;
    launch_standalone(&c->draft.launch, s->o);
    if (s->transient != NULL)
        transient_configure(s->transient, &c->draft.launch);
    return links_launch(s, &c->draft.launch, e) < 0 ? e->code : sharing_check(s, e);
}

static void interrupt(struct container *c, const struct err *why)
{
    rewire_abort(c->owner, why);
    if (c->life.state == LIFE_PREPARING)
        attachment_cancel(c->owner);
}

static int admit_visit(const struct container *c, struct err *e)
{
    const struct standalone *s = c->owner;
    if (s->o->is_wanted && c->life.state == LIFE_STOPPED && !timer_running(&s->delay))
        return CONTAINER_WAIT; /* its start has waited longer */
    return s->must_remove ? err_set(e, ERR_EXISTS, "container %s is being removed", s->o->name) : 0;
}

/* The runtime knows of the present run, if there is one; of the others its own record tells. */
static void describe(const struct container *c, struct container_view *v)
{
    const Standalone *o = v->standalone = standalone_of(c)->o;
    const LogDriver *log = o->spec->log_driver;
    links_describe(standalone_of(c), v);
    v->created_ns = o->created_ns;
    v->finished_ns = v->finished_ns != 0 ? v->finished_ns : o->finished_ns;
    if (v->log_path == NULL && (log == NULL || strcmp(log->name, "none") != 0))
        v->log_path = "";
    if (v->state == CONTAINER_RUNNING ||
        (v->state == CONTAINER_EXITED && c->life.state == LIFE_RUNNING))
        return;
    v->state = o->finished_ns != 0 ? CONTAINER_EXITED : CONTAINER_CREATED;
    v->restarting = o->is_wanted && v->state == CONTAINER_EXITED;
    v->finished_ns = o->finished_ns;
    v->pid = 0;
    v->started_ns = o->started_ns;
    v->exit_code = o->exit_code;
    v->oom_killed = o->oom_killed;
    v->error = o->error;
}

/* ---------------------------------------------------------------- what the life cycle reports */

static void on_started(struct standalone *s)
{
    struct container *c = s->container;
    bool wants_next_run = c->stop.is_requested && s->by_command; /* a start came after a stop */
    if (!wants_next_run) {
        s->by_command = false;
        waiters_settle(&c->waiters, UNTIL_STARTED, 0, NULL);
    }
    if (s->is_restart && !s->by_command) {
        s->is_restart = false;
        container_event(c, "restart");
    }
    attachment_on_running(s);
    links_on_started(s);
}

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
    const struct container_info info = container_runtime_info(s->container);
    take_end(s, &info);
    if (s->is_restart)
        container_event(s->container, "stop");
}

static void note_not_started(struct standalone *s)
{
    struct container *c = s->container;
    const struct container_info info = container_runtime_info(c);
    CLEANUP(freep) char *error = utf8_mend(c->life.failure.msg);
    bool has_no_program = info.never_ran && (info.exit_code == 126 || info.exit_code == 127) &&
                          info.finished_ns >= s->began_ns;
    s->o->exit_code = has_no_program ? info.exit_code : EXIT_NOT_STARTED;
    s->o->oom_killed = false;
    field_set(&s->o->error, error);
    log_warn("container %.12s: not started: %s", c->id, error);
    if (c->life.failure.code == ERR_CANCELED)
        return; /* by a command, which has seen to the rest */
    waiters_settle(&c->waiters, UNTIL_STARTED, s->o->exit_code, &c->life.failure);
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
    if (!o->is_wanted || s->set->holds_restarts)
        return;
    o->restarts++;
    s->delay_ms = restart_delay_ms(
        s->delay_ms, s->container->life.failure.code == 0 ? o->finished_ns - o->started_ns : 0);
    timer_start(&s->delay, s->delay_ms);
    log_info("container %.12s: ended with %d -> started again in %llu ms", s->container->id,
             o->exit_code, (unsigned long long)s->delay_ms);
}

/* It keeps its addresses if another run follows. */
static void begin_releasing(struct standalone *s)
{
    s->is_releasing = true;
    if (!s->o->is_wanted)
        attachment_release_all(s);
}

static void on_gone(struct standalone *s)
{
    struct list *waiters = &s->container->waiters;
    waiters_settle(waiters, UNTIL_MADE, 0, &s->failure);
    waiters_settle(waiters, UNTIL_REMOVED | UNTIL_EXIT | UNTIL_AT_REST, s->o->exit_code, NULL);
    standalone_stop_timers(s);
    s->set->count--;
}

static void on_moved(struct container *c, enum life_state from)
{
    struct standalone *s = c->owner;
    if (s->transient != NULL)
        transient_on_moved(s->transient, from);
    switch (c->life.state) {
    case LIFE_RUNNING:
        on_started(s);
        return;
    case LIFE_DISCONNECTING:
        if (from == LIFE_RUNNING)
            note_end(s);
        else
            note_not_started(s);
        plan_next(s);
        return;
    case LIFE_UNMOUNTING:
        container_forget_addresses(c);
        c->net.keeps_default_gateway = false;
        c->net.keeps_resolver = c->net.keeps_way_out = false;
        begin_releasing(s);
        return;
    case LIFE_STOPPED:
        if (from == LIFE_REMOVING) { /* it stays, and may be removed again */
            waiters_settle(&c->waiters, UNTIL_REMOVED, s->o->exit_code, &c->life.failure);
            s->must_remove = false;
        }
        return;
    case LIFE_GONE:
        on_gone(s);
        return;
    default:
        return;
    }
}

static void on_changed(struct container *c)
{
    standalone_advance(c->owner);
}

/* ---------------------------------------------------------------- advancing */

static void remove_now(struct standalone *s)
{
    timer_stop(&s->save_again);
    standalone_drop_joiners(s);
    container_remove(s->container);
}

/* Its volumes are made, then its file is written. Nobody sees it yet. */
static void advance_new(struct standalone *s)
{
    struct container *c = s->container;
    container_free_draft(c);
    if (s->is_saving)
        return;
    if (s->failure.code != 0) {
        remove_now(s);
    } else if (s->is_dirty) {
        standalone_save(s);
    } else {
        container_list(c);
        c->volumes.keeps_anonymous = true;
        container_event(c, "create");
        waiters_settle(&c->waiters, UNTIL_MADE, 0, NULL);
        container_advance(c); /* unmounts the volumes */
        standalone_advance(s);
    }
}

/* The next swarmd must know that it runs, at which addresses, and with which name server. */
static void advance_up(struct standalone *s)
{
    struct container *c = s->container;
    if (c->net.keeps_resolver && !s->o->keeps_resolver)
        standalone_save(s);
    if (c->life.state == LIFE_PREPARING) {
        container_advance(c);
    } else if (c->life.state == LIFE_CREATED && !s->is_saving) {
        standalone_join_all(s);
        container_start(c);
    }
}

static void come_to_rest(struct standalone *s)
{
    struct container *c = s->container;
    if (s->o->auto_remove) {
        s->must_remove = true;
        c->volumes.keeps_anonymous = false;
    }
    if (!s->must_remove)
        container_event(c, s->o->was_stopped && !c->stop.is_kill ? "stop" : RUNNER_AT_REST);
}

static void advance_releasing(struct standalone *s)
{
    struct container *c = s->container;
    if (!attachment_tell_released(s))
        return;
    if (!s->o->is_wanted)
        come_to_rest(s);
    waiters_settle(&c->waiters, UNTIL_EXIT, s->o->exit_code, NULL);
    LIST_FOR_EACH(w, &c->waiters, struct waiter, link)
        w->until = w->until == UNTIL_LATER_EXIT ? UNTIL_EXIT : w->until;
    if (!s->must_remove)
        standalone_save(s);
    s->is_releasing = false;
    standalone_advance(s);
}

static void advance_idle(struct standalone *s)
{
    struct container *c = s->container;
    if (!s->o->is_wanted && s->o->n_places > 0) { /* stopped between two runs */
        begin_releasing(s);
        standalone_advance(s);
    } else if (s->must_remove && !s->is_saving) {
        remove_now(s);
    } else if (!s->o->is_wanted) {
        waiters_settle(&c->waiters, UNTIL_AT_REST, s->o->exit_code, NULL);
    } else if (!timer_running(&s->delay) && !container_is_visited(c) &&
               (s->by_command || !s->set->holds_restarts)) {
        s->began_ns = loop_wall_ns(c->runner->loop);
        container_create(c, NULL);
    }
}

/* A step that has failed was part of a change of its networks, or else of the run. */
static void pass_failure_on(struct standalone *s)
{
    const struct err why = s->failure;
    s->failure.code = 0;
    if (!rewire_fail(s, &why))
        container_cancel(s->container, &why);
}

/* Does what can be done now, starts at most one step, and returns. */
static void advance(struct standalone *s)
{
    struct container *c = container_ref(s->container);
    if (s->failure.code != 0 && c->life.is_listed)
        pass_failure_on(s);
    if (s->busy || container_is_removing(c) || rewire_advance(s)) {
        /* only answers may go out */
    } else if (!c->life.is_listed) {
        advance_new(s);
    } else if (c->life.state <= LIFE_CREATED) {
        advance_up(s);
    } else if (c->life.state == LIFE_STOPPED && s->is_releasing) {
        advance_releasing(s);
    } else if (c->life.state == LIFE_STOPPED) {
        advance_idle(s);
    }
    if (!s->is_saving)
        waiters_release(&c->waiters);
    container_wake_visits(c);
    container_unref(c);
}

static void on_kick(struct defer *d)
{
    struct standalone *s = CONTAINER_OF(d, struct standalone, kick);
    if (!container_is_dead(s->container) && s->set->is_resumed)
        advance(s);
}

static void on_delay(struct timer *t)
{
    standalone_advance(CONTAINER_OF(t, struct standalone, delay));
}

/* ---------------------------------------------------------------- making and ending */

static void on_free(struct container *c)
{
    struct standalone *s = c->owner;
    standalone_stop_timers(s);
    standalone_drop_joiners(s);
    rewire_free_all(s);
    links_free(s);
    c->record.spec = NULL;   /* it was ours */
    message_wipe_free(s->o); /* people put passwords into the environment */
    free(s);
}

static struct standalone *standalone_new(struct standalones *set, Standalone *o)
{
    static const struct container_ops ops = {.prepare = prepare,
                                             .configure = configure,
                                             .interrupt = interrupt,
                                             .erase = standalone_delete_file,
                                             .moved = on_moved,
                                             .changed = on_changed,
                                             .admit_visit = admit_visit,
                                             .links = links_list_ports,
                                             .describe = describe,
                                             .free = on_free};
    struct loop *loop = set->runner->loop;
    struct standalone *s = xcalloc(1, sizeof(*s));
    struct container *c = s->container = container_new(set->runner, o->id, &ops, s);
    s->set = set;
    s->o = o;
    s->rows = (uint16_t)o->rows;
    s->cols = (uint16_t)o->cols;
    list_init(&s->rewirings);
    defer_init(&s->kick, loop, on_kick);
    timer_init(&s->delay, loop, on_delay);
    timer_init(&s->ask_again, loop, attachment_on_ask_again);
    timer_init(&s->save_again, loop, standalone_on_save_again);
    c->record.name = xstrdup(o->name);
    c->record.image_id = xstrdup(o->image_id);
    c->created_ns = o->created_ns;
    c->net.keeps_resolver = o->keeps_resolver;
    c->net.keeps_way_out = o->keeps_way_out;
    attachment_place(s);
    set->has_links |= o->n_links > 0;
    set->count++;
    return s;
}

struct standalone *supervisor_create(struct standalones *set, Standalone *o)
{
    struct standalone *s = standalone_new(set, o);
    struct err e = {0};
    s->is_dirty = s->busy = true;
    if (container_use_image(s->container, o->image_id, &e) < 0)
        standalone_step_done(s, &e);
    else
        container_volumes_mount(s->container, VOLUMES_FILL, standalone_on_step);
    return s;
}

struct standalone *supervisor_create_transient(struct standalones *set, Standalone *o,
                                               struct transient *t)
{
    struct standalone *s = standalone_new(set, o);
    s->transient = t;
    s->container->is_transient = true;
    o->is_wanted = s->by_command = true;
    standalone_advance(s);
    return s;
}

/* ---------------------------------------------------------------- after a restart of swarmd */

void supervisor_load(struct standalones *set, Standalone *o)
{
    struct container *c = standalone_new(set, o)->container;
    c->volumes.keeps_anonymous = true;
    container_list(c);
    container_hold(c);
}

void supervisor_adopt(struct standalone *s, const struct container_info *info)
{
    struct err why;
    container_adopt(s->container, info);
    if (info->state == CONTAINER_RUNNING) {
        s->container->net.keeps_default_gateway = !s->o->chooses_gateway;
        if (!info->paused)
            health_check_begin(s->container);
    } else if (info->state == CONTAINER_CREATED) { /* nobody was told that it runs */
        err_set(&why, ERR_UNAVAILABLE, "swarmd was stopped while it started the container");
        container_cancel(s->container, &why);
    } else if (info->lost ? s->o->is_wanted : info->finished_ns > s->o->finished_ns) {
        take_end(s, info);
        s->o->started_ns = s->o->started_ns != 0 ? s->o->started_ns : info->created_ns;
        s->is_dirty = true;
    }
}

static void resume_stopped(struct standalone *s)
{
    struct container *c = s->container;
    Standalone *o = s->o;
    bool is_wanted = s->by_command || restart_with_daemon(o);
    if (o->auto_remove && o->finished_ns != 0 && !is_wanted) {
        s->must_remove = true;
        c->volumes.keeps_anonymous = false;
    }
    if (is_wanted)
        log_info("container %.12s: does not run -> started, as its restart policy says", o->id);
    s->is_dirty |= is_wanted != (bool)o->is_wanted || o->is_halting || c->net.keeps_resolver ||
                   c->net.keeps_way_out;
    c->net.keeps_resolver = c->net.keeps_way_out = false;
    o->is_wanted = is_wanted;
    o->was_stopped &= !is_wanted;
    if (s->is_dirty)
        standalone_save(s);
}

void supervisor_resume(struct standalone *s)
{
    struct container *c = s->container;
    s->by_command = s->o->is_restarting;
    if (c->life.state == LIFE_RUNNING) {
        if (s->o->is_halting)
            container_stop(c, container_stop_signal(c), container_grace_ns(c));
        rewire_mend(s);
    } else if (c->life.state == LIFE_STOPPED) {
        resume_stopped(s);
    }
    container_release(c);
    standalone_advance(s);
}
