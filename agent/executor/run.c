/* run.c - a container from its start to its removal: health, the end, stopping, cleaning up. */
#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "agent/container/connect.h"
#include "agent/container/container.h"
#include "agent/container/container_log.h"
#include "agent/container/spec/resolve.h"
#include "agent/image/reclaim.h"
#include "agent/volume/volume.h"
#include "common/log.h"
#include "common/mem.h"
#include "proto/gate/probe_target.h"

#define MS_NS       INT64_C(1000000)
#define PATIENCE_MS 1000 /* one eager probe waits so long for a port to open */
#define SHELL       "/bin/sh"

static const ContainerSpec *spec_of(const struct unit *u)
{
    return u->record.spec->spec->container;
}

/* ---------------------------------------------------------------- health */

/* One check on its way: the runtime reads it until it answers. */
struct probe {
    struct unit *unit;
    struct runtime_exec exec;
    const char **argv; /* texts are the unit's */
};

static void take_result(struct unit *u, int rv, const struct runtime_exec_result *result,
                        const struct err *e)
{
    static const char too_late[] = "Health check exceeded timeout";
    if (rv < 0)
        health_done(&u->health, HEALTH_TIMED_OUT, e->msg, strlen(e->msg));
    else if (result->timed_out)
        health_done(&u->health, HEALTH_TIMED_OUT, too_late, strlen(too_late));
    else
        health_done(&u->health, result->exit_code, result->output, result->output_len);
}

static void on_probed(void *arg, int rv, const struct runtime_exec_result *result,
                      const struct err *e)
{
    struct probe *p = arg;
    if (!unit_is_dead(p->unit) && p->unit->phase == UNIT_RUNNING)
        take_result(p->unit, rv, result, e);
    unit_unref(p->unit);
    free(p->argv);
    free(p);
}

static void on_knocked(void *arg, const struct probe_report *report)
{
    struct unit *u = arg;
    if (!unit_is_dead(u) && u->phase == UNIT_RUNNING)
        health_done(&u->health, report->outcome == PROBE_GOOD ? 0 : 1, report->text,
                    strlen(report->text));
}

static void knock_at(struct unit *u, const HealthConfig *c, uint32_t timeout_ms)
{
    uint32_t patience_ms = timeout_ms / 4 < PATIENCE_MS ? timeout_ms / 4 : PATIENCE_MS;
    const struct probe_wish wish = {.url = probe_url_of(c),
                                    .is_published =
                                        c->n_test > 2 && strcmp(c->test[2], PROBE_PUBLISHED) == 0,
                                    .patience_ms = health_is_eager(&u->health) ? patience_ms : 0,
                                    .timeout_ms = timeout_ms};
    probes_start(u, &wish, on_knocked, u);
}

/* ["CMD", argv...], ["CMD-SHELL", line], or a probe */
static void on_run_check(void *arg, uint32_t timeout_ms)
{
    struct unit *u = arg;
    const HealthConfig *c = spec_of(u)->health;
    if (probe_url_of(c) != NULL) {
        knock_at(u, c, timeout_ms);
        return;
    }
    struct probe *p = xcalloc(1, sizeof(*p));
    size_t n = 0;
    p->unit = unit_ref(u);
    p->argv = xcalloc(c->n_test + 3, sizeof(*p->argv));
    if (strcmp(c->test[0], "CMD-SHELL") == 0) {
        p->argv[n++] = SHELL;
        p->argv[n++] = "-c";
    }
    for (size_t i = 1; i < c->n_test; i++)
        p->argv[n++] = c->test[i];
    if (n == 0)
        p->argv[n++] = ""; /* the exec will say that there is no such program */
    p->exec = (struct runtime_exec){.args = p->argv, .timeout_ms = timeout_ms};
    runtime_exec(u->runner->runtime, u->id, &p->exec, on_probed, p);
}

static int say_unhealthy(const struct unit *u, struct err *e)
{
    if (probe_url_of(spec_of(u)->health) == NULL)
        return err_set(e, ERR_UNAVAILABLE, "task: unhealthy container");
    return err_set(e, ERR_UNAVAILABLE, "task: unhealthy container: %s",
                   u->health.log[u->health.n_log - 1].output);
}

/* One that has served is stopped by its task, when no client is led to it any more. */
static void give_up(struct unit *u)
{
    struct err why = {0};
    u->unhealthy = true;
    health_stop(&u->health);
    if (u->waiting && u->step != NULL && u->step->on_unhealthy != NULL) {
        (void)say_unhealthy(u, &why); /* the words are all that is wanted */
        u->step->on_unhealthy(u->step, why.msg);
        return;
    }
    log_warn("container %.12s: unhealthy -> stopped", u->id);
    run_stop(u);
}

static void on_health_changed(void *arg, enum health_state state)
{
    struct unit *u = arg;
    unit_event(u, state == HEALTH_HEALTHY ? "health_status: healthy" : "health_status: unhealthy");
    if (u->standalone != NULL)
        return; /* it is only said */
    if (state == HEALTH_HEALTHY && u->step != NULL && !u->waiting) {
        unit_answer(u, &u->step, 0, NULL); /* start */
    } else if (state == HEALTH_UNHEALTHY) {
        give_up(u);
    }
}

const struct health_ops run_health_ops = {.run = on_run_check, .changed = on_health_changed};

void run_watch(struct unit *u)
{
    if (u->health.state == HEALTH_NONE)
        health_begin(&u->health, spec_of(u)->health);
}

/* ---------------------------------------------------------------- start */

static void tell_death(struct unit *u)
{
    if (unit_view(u).oom_killed)
        unit_event(u, "oom");
    unit_event(u, "die");
    if (u->stopping)
        unit_event(u, u->was_killed ? RUNNER_AT_REST : "stop");
}

static void started(struct unit *u, int rv, const struct err *e)
{
    if (rv < 0) { /* its program is missing, or the like */
        struct err why = *e;
        err_wrap(&why, "starting container failed");
        run_on_exit(u);
        unit_answer(u, &u->step, rv, &why);
        unit_answer(u, &u->end, 0, NULL);
        return;
    }
    unit_log_update(u);
    unit_event(u, "start");
    if (u->phase == UNIT_ENDED) { /* so short-lived that its end came first: wait() tells how */
        tell_death(u);
        unit_answer(u, &u->step, 0, NULL);
        unit_answer(u, &u->end, 0, NULL);
        return;
    }
    u->phase = UNIT_RUNNING;
    if (u->end != NULL) { /* a shutdown came while it was being started */
        u->stopping = false;
        run_stop(u);
        return;
    }
    run_watch(u);
    if (u->health.state == HEALTH_NONE)
        unit_answer(u, &u->step, 0, NULL);
}

static void on_started(void *arg, int rv, const struct err *e)
{
    struct unit *u = arg;
    if (!unit_is_dead(u))
        started(u, rv, e);
    unit_unref(u);
}

void run_start(struct unit *u)
{
    switch (u->phase) {
    case UNIT_CREATED:
        runtime_start(u->runner->runtime, u->id, on_started, unit_ref(u));
        return;
    case UNIT_RUNNING: /* an earlier swarmd let it go */
        run_watch(u);
        if (u->health.state == HEALTH_NONE || u->health.state == HEALTH_HEALTHY)
            unit_answer(u, &u->step, 0, NULL);
        return;
    default: /* it ended meanwhile: wait() tells how */
        unit_answer(u, &u->step, 0, NULL);
    }
}

/* ---------------------------------------------------------------- the end */

/* Answers whoever waits for it: the start that never became healthy, the wait, the shutdown. */
static void tell_end(struct unit *u)
{
    struct container_info info;
    struct err e = {0};
    bool known = runtime_inspect(u->runner->runtime, u->id, &info, NULL) == 0;
    int rv = 0;
    if (u->unhealthy) {
        rv = say_unhealthy(u, &e);
    } else if (u->step != NULL && !u->waiting && u->end != NULL) {
        rv = err_set(&e, ERR_CANCELED, "shut down");
    } else if (u->step != NULL && !u->waiting) {
        rv =
            err_set(&e, ERR_UNAVAILABLE, "task: non-zero exit (%d): it ended before it was healthy",
                    known ? info.exit_code : -1);
    }
    if (u->step != NULL && known) {
        u->step->exit_code = info.exit_code;
        u->step->oom_killed = info.oom_killed;
    }
    unit_answer(u, &u->step, rv, &e);
    unit_answer(u, &u->end, 0, NULL);
}

static void tell_people(struct unit *u, unsigned events)
{
    if (list_empty(&u->waiters))
        return;
    waiters_settle(&u->waiters, events, unit_view(u).exit_code, NULL);
    waiters_release(&u->waiters);
}

/* The end is told after the unmount: the task's successor may need the volume on another node. */
static void on_detached(struct unit *u)
{
    if (u->phase == UNIT_ENDED)
        tell_end(u);
}

static void on_detached_unstarted(struct unit *u)
{
    if (u->waiting)
        on_detached(u);
}

void run_on_exit(struct unit *u)
{
    if (u->phase == UNIT_UNDOING || u->phase >= UNIT_ENDED)
        return;
    bool ran = u->phase == UNIT_RUNNING;
    u->phase = UNIT_ENDED;
    timer_stop(&u->grace);
    health_stop(&u->health);
    /* Its ports and address are free for the next one at once. */
    disconnect(u, NULL);
    tell_people(u, UNTIL_EXIT);
    bool is_detaching = unit_volumes_detach(u, ran ? on_detached : on_detached_unstarted);
    if (!ran)
        return; /* start's own answer says why */
    tell_death(u);
    if (!is_detaching)
        tell_end(u);
}

void run_wait(struct unit *u)
{
    u->waiting = true;
    if (u->phase != UNIT_ENDED)
        run_watch(u);
    else if (!unit_volumes_are_detaching(u))
        tell_end(u);
}

/* ---------------------------------------------------------------- stop */

static void on_signalled(void *arg, int rv, const struct err *e)
{
    struct unit *u = arg;
    if (rv < 0 && rv != ERR_CANCELED && rv != ERR_NOT_FOUND && !unit_is_dead(u) &&
        u->phase == UNIT_RUNNING)
        log_warn("container %.12s: signal not sent: %s", u->id, e->msg);
    unit_unref(u);
}

void run_signal(struct unit *u, int signo)
{
    unit_event_kill(u, signo);
    runtime_signal(u->runner->runtime, u->id, signo, on_signalled, unit_ref(u));
}

void run_on_grace(struct timer *t)
{
    struct unit *u = CONTAINER_OF(t, struct unit, grace);
    log_info("container %.12s: did not stop in its grace period -> killed", u->id);
    if (u->phase == UNIT_RUNNING)
        run_signal(u, SIGKILL);
}

int run_stop_signal(const struct unit *u)
{
    return resolve_signal(spec_of(u)->stop_signal);
}

int64_t run_grace_ns(const struct unit *u)
{
    return resolve_grace_ns(spec_of(u));
}

void run_halt(struct unit *u, int signo, int64_t grace_ns)
{
    struct container_info info;
    struct runner *r = u->runner;
    u->stopping = true;
    u->halt_signo = signo;
    u->halt_grace_ns = grace_ns;
    if (u->phase != UNIT_RUNNING)
        return;
    health_stop(&u->health);
    run_signal(u, signo);
    if (signo != SIGKILL && runtime_inspect(r->runtime, u->id, &info, NULL) == 0 && info.paused)
        runtime_unpause(r->runtime, u->id, on_signalled, unit_ref(u)); /* or it hears nothing */
    uint64_t grace_ms = (uint64_t)(grace_ns / MS_NS);
    if (grace_ns >= 0 &&
        (!timer_running(&u->grace) || loop_now_ms(r->loop) + grace_ms < u->grace.due_ms))
        timer_start(&u->grace, grace_ms);
}

void run_stop(struct unit *u)
{
    if (u->phase == UNIT_RUNNING && !u->stopping)
        run_halt(u, run_stop_signal(u), run_grace_ns(u));
}

/* ---------------------------------------------------------------- remove */

/* Whoever waited for a unit that could not be removed: the task asks again. */
static void tell_not_removed(struct unit *u, int rv, const struct err *e)
{
    u->phase = UNIT_ENDED; /* nothing of it runs, and it is off the network */
    u->stopping = false;
    unit_answer(u, &u->step, rv, e);
    unit_answer(u, &u->end, rv, e);
}

static void on_torn_down(struct unit *u, int rv, const struct err *e)
{
    struct runner *r = u->runner;
    struct err canceled = {0};
    if (rv < 0) {
        tell_not_removed(u, rv, e);
        return;
    }
    unit_event(u, "destroy");
    image_mark_used(r->images, u->record.image_id);
    tell_people(u, UNTIL_EXIT | UNTIL_REMOVED);
    u->phase = UNIT_GONE;
    if (u->stopping && u->step != NULL) {
        rv = err_set(&canceled, ERR_CANCELED, "shut down");
        unit_answer(u, &u->step, rv, &canceled);
    }
    unit_answer(u, &u->end, 0, NULL);
    const struct executor_task *next = u->task;
    struct executor_req *prepare = STEAL(u->step);
    unit_drop(u);
    if (prepare != NULL)
        unit_begin(r, next, prepare);
    image_gc(r->images);
}

void run_remove(struct unit *u)
{
    if (u->phase == UNIT_REMOVING)
        return; /* on_torn_down() finds who else waits */
    u->phase = UNIT_REMOVING;
    u->stopping = false;
    timer_stop(&u->grace);
    health_stop(&u->health);
    teardown_begin(u, TEARDOWN_STOP_ON_ERROR, on_torn_down);
}
