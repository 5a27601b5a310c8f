/* commands.c - see commands.h: those about a container's life. What changes its settings is in
 * commands_change.c. */
#include "agent/standalone/commands.h"

#include <signal.h>
#include <stdio.h>

#include "agent/container/spec/launch_log.h"
#include "agent/standalone/commands_internal.h"
#include "common/mem.h"
#include "proto/message.h"

#define SECOND_NS   INT64_C(1000000000)
#define GRACE_S_MAX (INT64_MAX / SECOND_NS)

/* ---------------------------------------------------------------- what they share */

struct standalone *command_find(struct runner *r, const char *ref, const char *verb, struct err *e)
{
    struct unit *u = unit_by_ref(r, ref, e);
    if (u == NULL)
        return NULL;
    if (u->standalone == NULL)
        err_set(e, ERR_EXISTS,
                "cannot %s container %s: it belongs to a task of service %s, which the swarm looks "
                "after; change the service, or `kill` the container to have it replaced",
                verb, u->record.name, u->record.spec->service_name);
    else if (u->standalone->must_remove)
        err_set(e, ERR_EXISTS, "cannot %s container %s: its removal is already in progress", verb,
                u->record.name);
    else
        return u->standalone;
    return NULL;
}

static void let_answers_out(struct unit *u)
{
    if (u->standalone != NULL)
        standalone_advance(u->standalone); /* when the disk has it */
    else
        waiters_release(&u->waiters);
}

int command_await(struct unit *u, struct waiter *w, unsigned until)
{
    waiter_add(&u->waiters, w, u->runner->loop, until);
    let_answers_out(u);
    return 0;
}

struct relay *relay_new(struct unit *u, struct waiter *w, void (*then)(struct unit *u))
{
    struct relay *p = xcalloc(1, sizeof(*p));
    *p = (struct relay){.unit = unit_ref(u), .number = ++u->n_relays, .then = then};
    waiter_add(&u->waiters, w, u->runner->loop, UNTIL_ANSWERED);
    w->number = p->number;
    return p;
}

void relay_on_answer(void *arg, int rv, const struct err *e)
{
    CLEANUP(freep) struct relay *p = arg;
    struct unit *u = p->unit;
    if (!unit_is_dead(u)) {
        LIST_FOR_EACH(w, &u->waiters, struct waiter, link)
            if (w->number == p->number) {
                w->logged_until_ns = p->logged_until_ns;
                waiter_settle(w, 0, rv < 0 ? e : NULL);
            }
        if (rv == 0 && p->then != NULL)
            p->then(u);
        let_answers_out(u);
    }
    unit_unref(u);
}

static bool is_paused(const struct unit *u)
{
    struct container_info info;
    return runtime_inspect(u->runner->runtime, u->id, &info, NULL) == 0 && info.paused;
}

static int not_running(const struct unit *u, struct err *e)
{
    return err_set(e, ERR_EXISTS, "container %s is not running", u->id);
}

/* ---------------------------------------------------------------- create, start */

/* --volume-driver is for the container's own volumes, from mount `first` on. */
static void set_volume_driver(Standalone *o, size_t first)
{
    const ContainerSpec *c = o->spec->container;
    for (size_t i = first; o->volume_driver[0] != '\0' && i < c->n_mounts; i++)
        if (c->mounts[i]->type == MOUNT__TYPE__VOLUME && c->mounts[i]->driver[0] == '\0')
            field_set(&c->mounts[i]->driver, o->volume_driver);
}

static int complete(struct runner *r, Standalone *o, struct err *e)
{
    if (r->n_standalones >= STANDALONES_MAX)
        return err_set(e, ERR_LIMIT,
                       "this host has %d containers beside those of services: remove some "
                       "(container prune)",
                       STANDALONES_MAX);
    launch_log_defaults(o->spec, r->limits.log_driver);
    const struct image *image = image_resolve(r->images, o->image_id, e);
    set_volume_driver(o, 0);
    if (image == NULL || sharing_resolve(r, o, e) < 0)
        return e->code;
    size_t first_of_image = o->spec->container->n_mounts;
    if (resolve_with_image(o->spec, &r->node, image->config, e) < 0 ||
        launch_check(o->spec, e) < 0 || launch_log_check(o->spec, e) < 0)
        return e->code;
    set_volume_driver(o, first_of_image);
    if (o->name[0] != '\0')
        return standalone_check_name(r, o->name, e);
    CLEANUP(freep) char *name = standalone_make_name(r);
    field_set(&o->name, name);
    return 0;
}

int command_create(struct runner *r, Standalone *asked, char ret_id[65], struct waiter *w,
                   struct err *e)
{
    if (complete(r, asked, e) < 0) {
        message_wipe_free(asked);
        return e->code;
    }
    unit_make_id(r, ret_id);
    field_set(&asked->id, ret_id);
    asked->created_ns = loop_wall_ns(r->loop);
    struct standalone *s = standalone_new(r, asked);
    standalone_begin(s);
    return command_await(s->unit, w, UNTIL_MADE);
}

static int want_running(struct standalone *s, struct waiter *w)
{
    s->o->is_wanted = s->by_command = true;
    s->o->was_stopped = s->unit->was_killed = false;
    s->o->restarts = 0;
    s->delay_ms = 0;
    timer_stop(&s->delay);
    standalone_save(s);
    return command_await(s->unit, w, UNTIL_STARTED);
}

int command_start(struct runner *r, const char *ref, struct waiter *w, struct err *e)
{
    struct standalone *s = command_find(r, ref, "start", e);
    if (s == NULL)
        return e->code;
    if (is_paused(s->unit))
        return err_set(e, ERR_EXISTS, "cannot start a paused container, try unpause instead");
    if (s->unit->phase != UNIT_RUNNING || s->unit->stopping)
        return want_running(s, w);
    if (!s->o->is_wanted) { /* it has outlived its stop signal: its restart policy holds again */
        s->o->is_wanted = true;
        s->o->was_stopped = false;
        standalone_save(s);
    }
    return 1;
}

/* ---------------------------------------------------------------- stop, kill, remove */

static void halt(struct unit *u, struct halt how)
{
    int64_t grace_s = how.grace_s < GRACE_S_MAX ? how.grace_s : GRACE_S_MAX;
    int signo = how.signo != 0 ? how.signo : run_stop_signal(u);
    run_halt(u, signo, !how.has_grace ? run_grace_ns(u) : grace_s < 0 ? -1 : grace_s * SECOND_NS);
}

/* No other run follows the present one, and one that has not begun does not. */
static void want_rest(struct standalone *s)
{
    struct err e;
    s->o->is_wanted = s->by_command = s->is_restart = false;
    s->o->was_stopped = true;
    timer_stop(&s->delay);
    err_set(&e, ERR_CANCELED, "the container was stopped before it had started");
    if (s->stage != STAGE_STARTING)
        waiters_settle(&s->unit->waiters, UNTIL_STARTED, 0, &e);
    standalone_abort(s, &e);
}

static bool has_process(const struct standalone *s)
{
    return s->stage == STAGE_STARTING || s->unit->phase == UNIT_RUNNING;
}

static int stop(struct unit *u, struct halt how, struct waiter *w)
{
    struct standalone *s = u->standalone;
    if (s == NULL ? u->phase != UNIT_RUNNING : !standalone_is_active(s))
        return 1;
    if (s != NULL)
        want_rest(s);
    if (s == NULL || has_process(s))
        halt(u, how);
    if (s != NULL)
        standalone_save(s);
    return command_await(u, w, UNTIL_EXIT | UNTIL_AT_REST);
}

int command_stop(struct runner *r, const char *ref, struct halt how, struct waiter *w,
                 struct err *e)
{
    struct unit *u = unit_by_ref(r, ref, e);
    if (u == NULL)
        return e->code;
    u->was_killed = false;
    return stop(u, how, w);
}

int command_restart(struct runner *r, const char *ref, struct halt how, struct waiter *w,
                    struct err *e)
{
    struct standalone *s = command_find(r, ref, "restart", e);
    if (s == NULL)
        return e->code;
    if (s->unit->phase == UNIT_RUNNING)
        halt(s->unit, how);
    s->is_restart = true;
    return want_running(s, w);
}

int command_kill(struct runner *r, const char *ref, int signo, struct waiter *w, struct err *e)
{
    struct unit *u = unit_by_ref(r, ref, e);
    if (u == NULL)
        return e->code;
    if (!u->stopping &&
        (signo == SIGKILL || (u->standalone != NULL && signo == run_stop_signal(u))))
        u->was_killed = true;
    if (signo == SIGKILL && stop(u, (struct halt){SIGKILL, true, -1}, w) == 0)
        return 0;
    if (u->phase != UNIT_RUNNING) {
        not_running(u, e);
        return err_wrap(e, "cannot kill container: %s", u->record.name);
    }
    if (u->standalone != NULL && signo == run_stop_signal(u)) {
        want_rest(u->standalone);
        standalone_save(u->standalone);
    }
    unit_event_kill(u, signo);
    runtime_signal(r->runtime, u->id, signo, relay_on_answer, relay_new(u, w, NULL));
    return 0;
}

int command_remove(struct runner *r, const char *ref, unsigned flags, struct waiter *w,
                   struct err *e)
{
    struct unit *u = unit_by_ref(r, ref, e);
    if (u != NULL && u->standalone != NULL && u->standalone->must_remove)
        return command_await(u, w, UNTIL_REMOVED); /* `rm -f` of one that removes itself */
    struct standalone *s = command_find(r, ref, "remove", e);
    if (s == NULL)
        return e->code;
    if ((s->o->is_wanted || has_process(s)) && (flags & REMOVE_RUNNING) == 0)
        return err_set(
            e, ERR_EXISTS,
            "cannot remove container \"/%s\": container is %s: stop the container before "
            "removing or force remove",
            s->o->name,
            is_paused(u)     ? "paused"
            : has_process(s) ? "running"
                             : "restarting");
    s->must_remove = true;
    u->keeps_volumes = (flags & REMOVE_VOLUMES) == 0;
    want_rest(s);
    if (has_process(s))
        halt(u, (struct halt){SIGKILL, true, -1});
    return command_await(u, w, UNTIL_REMOVED);
}

int command_wait(struct runner *r, const char *ref, enum wait_for what, struct waiter *w,
                 struct err *e)
{
    struct unit *u = unit_by_ref(r, ref, e);
    if (u == NULL)
        return e->code;
    const struct standalone *s = u->standalone;
    if (what == WAIT_NEXT_EXIT && s != NULL && u->phase == UNIT_ENDED &&
        s->stage >= STAGE_RUNNING && s->stage <= STAGE_RELEASING)
        return command_await(u, w, UNTIL_LATER_EXIT);
    if (what != WAIT_NOT_RUNNING)
        return command_await(u, w, what == WAIT_REMOVED ? UNTIL_REMOVED : UNTIL_EXIT);
    if (s != NULL ? standalone_is_active(s) : u->phase == UNIT_RUNNING)
        return command_await(u, w, UNTIL_EXIT | UNTIL_AT_REST);
    w->exit_code = unit_view(u).exit_code;
    return command_await(u, w, 0);
}

/* ---------------------------------------------------------------- pause */

static void paused(struct unit *u)
{
    health_stop(&u->health);
    unit_event(u, "pause");
}

static void unpaused(struct unit *u)
{
    if (u->phase == UNIT_RUNNING && !u->stopping)
        health_begin(&u->health, u->record.spec->spec->container->health);
    unit_event(u, "unpause");
}

int command_pause(struct runner *r, const char *ref, struct waiter *w, struct err *e)
{
    struct standalone *s = command_find(r, ref, "pause", e);
    if (s == NULL)
        return e->code;
    if (s->unit->phase != UNIT_RUNNING)
        return not_running(s->unit, e);
    if (is_paused(s->unit))
        return err_set(e, ERR_EXISTS, "container %s is already paused", s->o->id);
    runtime_pause(r->runtime, s->o->id, relay_on_answer, relay_new(s->unit, w, paused));
    return 0;
}

int command_unpause(struct runner *r, const char *ref, struct waiter *w, struct err *e)
{
    struct standalone *s = command_find(r, ref, "unpause", e);
    if (s == NULL)
        return e->code;
    if (!is_paused(s->unit))
        return err_set(e, ERR_EXISTS, "Container %s is not paused", s->o->id);
    runtime_unpause(r->runtime, s->o->id, relay_on_answer, relay_new(s->unit, w, unpaused));
    return 0;
}

/* ---------------------------------------------------------------- its stdio */

static bool has_stdio(const struct unit *u)
{
    return u->phase == UNIT_CREATED || u->phase == UNIT_RUNNING;
}

int command_attach(struct runner *r, const char *ref, const struct runtime_stdio *stdio,
                   bool after_log, struct waiter *w, struct err *e)
{
    struct unit *u = unit_by_ref(r, ref, e);
    if (u == NULL)
        return e->code;
    if (is_paused(u))
        return err_set(e, ERR_EXISTS, "container %s is paused, unpause the container before attach",
                       u->record.name);
    if (has_stdio(u) || (u->standalone != NULL && !u->standalone->must_remove))
        unit_event(u, "attach");
    w->logged_until_ns = loop_wall_ns(r->loop);
    if (has_stdio(u)) {
        struct relay *p = relay_new(u, w, NULL);
        struct runtime_stdio ours = *stdio;
        p->logged_until_ns = w->logged_until_ns;
        ours.logged_until_ns = after_log ? &p->logged_until_ns : NULL;
        runtime_attach(r->runtime, u->id, &ours, relay_on_answer, p);
        return 0;
    }
    if (u->standalone == NULL || u->standalone->must_remove)
        return not_running(u, e);
    return standalone_keep_joiner(u->standalone, stdio, e) < 0 ? e->code : command_await(u, w, 0);
}

int command_resize(struct runner *r, const char *ref, uint16_t rows, uint16_t cols,
                   struct waiter *w, struct err *e)
{
    struct unit *u = unit_by_ref(r, ref, e);
    if (u == NULL)
        return e->code;
    if (u->standalone != NULL) {
        u->standalone->rows = rows;
        u->standalone->cols = cols;
    }
    if (!has_stdio(u))
        return u->standalone != NULL ? command_await(u, w, 0) : not_running(u, e);
    CLEANUP(freep) char *height = xasprintf("%u", rows);
    CLEANUP(freep) char *width = xasprintf("%u", cols);
    unit_event_with(u, "resize", (const char *const[]){"height", height, "width", width, NULL});
    runtime_resize(r->runtime, u->id, rows, cols, relay_on_answer, relay_new(u, w, NULL));
    return 0;
}
