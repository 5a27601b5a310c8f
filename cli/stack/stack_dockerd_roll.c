/* stack_dockerd_roll.c - sends a stack's services to Docker's daemon, and waits for all at once.
 * See stack_dockerd.h.
 *
 *     waiting ─ what it needs is met ──► sent ── progress.c has a verdict ──► ended
 *       └────── what it needs has failed ─────────────────────────────────► ended, skipped */
#include "cli/base/app.h"
#include "cli/base/query.h"
#include "cli/routes/routed.h"
#include "cli/service/ending.h"
#include "cli/service/service.h"
#include "cli/spec/edit/spec.h"
#include "cli/stack/stack.h"
#include "cli/stack/stack_dockerd.h"
#include "cli/stack/stack_pipeline.h"
#include "cli/stack/stack_report.h"
#include "common/json.h"
#include "common/mem.h"

#define TRIES_MAX     5
#define SILENT_MS_MAX 30000 /* so long the managers may be away */

struct roll {
    struct pipeline *p;
    const json_t *steps;
    json_t *status; /* as a leader's, but for its "Services", which are in `states` */
    json_t *states;
    struct report *report;
};

/* Takes `news`, which are members of the service's state. */
static void note(struct roll *r, const char *name, json_t *news)
{
    json_t *state = json_object_get(r->states, name);
    json_object_update_new(state, news);
    if (spec_number(state, "ExitCode") != 0)
        json_fill(r->status, "FailedService", json_string(name));
    CLEANUP(json_decrefp) json_t *line = json_copy(r->status);
    json_object_set_new(line, "Services", json_pack("{sO}", name, state));
    report_take(r->report, line);
}

/* ---- sending ---- */

static int put(struct pipeline *p, const json_t *spec, const json_t *there, const char *auth,
               struct err *e)
{
    CLEANUP(freep) char *version = xasprintf("%lld", spec_number(there, "Version.Index"));
    CLEANUP(json_decrefp) json_t *answer = NULL;
    struct query q;
    query_init(&q, there != NULL ? "/services/%s/update" : "/services/create",
               there != NULL ? spec_text(there, "ID") : NULL);
    if (there != NULL)
        query_add(&q, "version", version);
    if (pipeline_call(p, "POST", &q, spec, auth, &answer, e) < 0)
        return err_wrap(e, "%s service %s", there != NULL ? "update" : "create",
                        spec_text(spec, "Name"));
    service_print_warnings(p->a, answer);
    return 0;
}

/* A service's version also moves by the manager's own hand, while an update goes on or its
 * addresses are given. That is no conflict; another spec than the one we saw is. */
static int send(struct pipeline *p, const json_t *spec, struct err *e)
{
    const char *name = spec_text(spec, "Name"), *image = spec_text(spec, STACK_IMAGE);
    const json_t *there = json_object_get(p->services, name);
    CLEANUP(json_decrefp) json_t *now = NULL;
    CLEANUP(freep)
    char *auth = pipeline_sends_login(p, name) ? pipeline_login(p, image) : NULL;
    for (int tries = 1;; tries++) {
        int rv = put(p, spec, now ?: there, auth, e);
        if (rv != ERR_CONFLICT || there == NULL || tries == TRIES_MAX)
            return rv;
        json_decref(STEAL(now));
        if (app_getf(p->a, "/services/%s", spec_text(there, "ID"), &now, NULL) < 0 ||
            !json_equal(json_get(now, "Spec"), json_get(there, "Spec")))
            return rv;
    }
}

static bool have_started(const struct progress *p)
{
    bool all = p->n_slots > 0 && !p->rolling_back;
    for (size_t i = 0; all && i < p->n_slots; i++)
        all = p->slots[i].done || strcmp(p->slots[i].state, "starting") == 0 ||
              strcmp(p->slots[i].state, "running") == 0;
    return all;
}

/* Sends the step if all that it needs is met, and skips it if one of those has failed. */
static int release(struct roll *r, const json_t *step, struct err *e)
{
    const char *name = spec_text(step, "Spec.Name"), *other;
    bool is_ready = true;
    json_t *need;
    json_object_foreach(json_get(step, "Needs"), other, need) {
        const json_t *state = json_object_get(r->states, other);
        if (!json_is_false(json_get(need, "Required")) &&
            (spec_number(state, "ExitCode") != 0 || spec_says(state, "Outcome", "skipped"))) {
            note(r, name,
                 json_pack("{ss ss so}", "State", "ended", "Outcome", "skipped", "Message",
                           json_sprintf("it depends on %s", other)));
            return 0;
        }
        is_ready &= state == NULL || spec_says(state, "State", "ended") ||
                    (spec_says(need, "Condition", "service_started") &&
                     have_started(report_progress(r->report, other)));
    }
    if (!is_ready)
        return 0;
    note(r, name, json_pack("{ss}", "State", "sent"));
    return json_get(step, "Keep") != NULL ? 0 : send(r->p, json_get(step, "Spec"), e);
}

/* ---- looking on ---- */

/* Of a service that is not restarted when it ends well, a task that did is as good as running. */
static json_t *tasks_of(const json_t *service, const json_t *all, bool may_end)
{
    json_t *tasks = json_array(), *task;
    size_t i;
    json_array_foreach(all, i, task) {
        if (strcmp(spec_text(task, "ServiceID"), spec_text(service, "ID")) != 0)
            continue;
        if (may_end && strcmp(spec_text(task, "Status.State"), "complete") == 0) {
            spec_set(task, "Status.State", json_string("running"));
            spec_set(task, "DesiredState", json_string("running"));
        }
        json_array_append(tasks, task);
    }
    return tasks;
}

/* Of one that is never restarted, and that no update looks after. */
static enum progress_verdict judge_unrestarted(struct progress *p, const json_t *service)
{
    if (p->rolling_back || spec_says(service, "UpdateStatus.State", "updating"))
        return PROGRESS_WAIT;
    for (const struct progress_slot *s = p->slots; s < p->slots + p->n_slots; s++) {
        if (s->why == NULL || (s->state[0] != '\0' && strcmp(s->state, "failed") != 0))
            continue;
        free(p->message);
        p->message = xasprintf("has a failed task that is not restarted: %s", s->why);
        return PROGRESS_JOB_FAILED;
    }
    return PROGRESS_WAIT;
}

/* The news of a service that was sent. */
static json_t *judge(struct roll *r, const char *name, const json_t *service,
                     const json_t *all_tasks, const json_t *nodes)
{
    const char *restarts = spec_text(service, "Spec.TaskTemplate.RestartPolicy.Condition");
    const bool stops = spec_says(r->status, "Action", "stop");
    const bool is_job = stack_is_job(json_get(service, "Spec"));
    const bool never = !is_job && strcmp(restarts, "none") == 0;
    CLEANUP(json_decrefp)
    json_t *tasks = tasks_of(service, all_tasks,
                             !stops && (never || (!is_job && strcmp(restarts, "on-failure") == 0)));
    struct progress *p = report_progress(r->report, name);
    if (service == NULL)
        return json_pack("{ss ss si}", "State", "ended", "Outcome", "superseded", "ExitCode",
                         EXIT_SUPERSEDED);
    if (stops)
        return stack_any_task_lives(tasks)
                   ? json_object()
                   : json_pack("{ss ss}", "State", "ended", "Outcome", "stopped");
    /* To one that is left alone, the rollback that has brought it there is no failure. */
    const bool is_kept = spec_says(json_object_get(r->states, name), "Action", "keep");
    enum progress_verdict verdict =
        progress_step(p, app_monotonic_ms(), service, tasks, nodes, is_kept);
    if (verdict == PROGRESS_WAIT && never)
        verdict = judge_unrestarted(p, service);
    verdict = routed_await(r->p->a, p, service, verdict, r->p->deadline_ms);
    if (verdict == PROGRESS_WAIT)
        return json_pack("{sI}", "Total", (json_int_t)p->n_slots);
    json_t *ending = ending_of(r->p->a, spec_text(service, "ID"), p, verdict);
    json_object_set_new(ending, "State", json_string("ended"));
    return ending;
}

static int look(struct roll *r, struct err *e)
{
    struct app *a = r->p->a;
    CLEANUP(json_decrefp) json_t *services = NULL, *tasks = NULL, *nodes = NULL;
    CLEANUP(json_decrefp) json_t *filters = json_object();
    CLEANUP(query_done) struct query q;
    const char *name;
    json_t *state;
    stack_filter(filters, r->p->stack);
    if (!spec_says(r->status, "Action", "stop"))
        filters_add(filters, "_up-to-date", "true");
    query_init(&q, "/tasks", NULL);
    query_filters_json(&q, filters);
    if (stack_objects(a, r->p->stack, &stack_services, &services, e) < 0 ||
        app_get(a, query_path(&q), &tasks, e) < 0 || app_get(a, "/nodes", &nodes, e) < 0)
        return e->code;
    json_object_foreach(r->states, name, state)
        if (spec_says(state, "State", "sent"))
            note(r, name, judge(r, name, json_object_get(services, name), tasks, nodes));
    return 0;
}

/* ---- the whole ---- */

static void end_if_all_have(struct roll *r)
{
    const char *name, *failed = spec_text(r->status, "FailedService");
    json_t *state, *cause = json_object_get(r->states, failed);
    bool is_old = true;
    json_object_foreach(r->states, name, state) {
        if (!spec_says(state, "State", "ended"))
            return;
        is_old &=
            spec_says(state, "Outcome", "rolled back") || spec_says(state, "Outcome", "skipped");
    }
    const char *success = spec_says(r->status, "Action", "stop") ? "stopped" : "converged";
    json_object_update_new(
        r->status, json_pack("{ss ss sI ss}", "State", "ended", "Outcome",
                             cause != NULL ? spec_text(cause, "Outcome") : success, "ExitCode",
                             (json_int_t)spec_number(cause, "ExitCode"), "Running",
                             json_object_size(r->p->services) == 0 ? "none"
                             : is_old                              ? "old"
                                                                   : "mixed"));
    report_take(r->report, r->status);
}

static int advance(struct roll *r, struct err *e)
{
    size_t i;
    json_t *step;
    for (int64_t heard_ms = app_monotonic_ms();;) {
        json_array_foreach(r->steps, i, step)
            if (spec_says(json_object_get(r->states, spec_text(step, "Spec.Name")), "State",
                          "waiting") &&
                release(r, step, e) < 0)
                return e->code;
        end_if_all_have(r);
        if (report_is_over(r->report))
            return 0;
        if (pipeline_pause(r->p, e) < 0)
            return e->code;
        int rv = look(r, e);
        if (rv == 0)
            heard_ms = app_monotonic_ms();
        else if (!pipeline_may_retry(rv) || app_monotonic_ms() - heard_ms > SILENT_MS_MAX)
            return rv;
    }
}

int dockerd_roll(struct pipeline *p, const char *action, const json_t *steps, struct err *e)
{
    CLEANUP(report_freep) struct report *report = report_new(p, NULL, NULL);
    CLEANUP(json_decrefp)
    json_t *status = json_pack("{ss ss}", "Action", action, "State", "rolling"),
           *states = json_object(), *first = json_copy(status);
    const int64_t verify_ms = service_verify_ms(p->a);
    size_t i;
    json_t *step;
    json_array_foreach(steps, i, step) {
        const char *name = spec_text(step, "Spec.Name");
        const char *sends = json_object_get(p->services, name) != NULL ? "update" : "create";
        json_object_set_new(states, name,
                            json_pack("{ss ss}", "State", "waiting", "Action",
                                      json_get(step, "Keep") != NULL ? "keep" : sends));
        report_progress(report, name)->verify_ms = verify_ms;
    }
    json_object_set(first, "Services", states);
    report_take(report, first);
    return report_conclude(report, advance(&(struct roll){p, steps, status, states, report}, e), e);
}
