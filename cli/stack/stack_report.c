/* stack_report.c - see stack_report.h. */
#include "cli/stack/stack_report.h"

#include "cli/base/app.h"
#include "cli/routes/routed.h"
#include "cli/service/ending.h"
#include "cli/service/failure.h"
#include "cli/service/port_probe.h"
#include "cli/service/published.h"
#include "cli/service/service.h"
#include "cli/spec/edit/spec.h"
#include "cli/stack/stack_pipeline.h"
#include "cli/stack/stack_target.h"
#include "cli/task/last_words.h"
#include "common/json.h"
#include "common/map.h"
#include "common/mem.h"
#include "model/api/job_wait.h"

/* What has been said of one service. */
struct told {
    struct progress progress;
    bool is_sent, is_going_back;
    json_t *ending; /* NULL: it has none yet */
};

struct report {
    struct pipeline *p;
    const json_t *changes;
    json_t *wanted;   /* name -> its entry in the wanted */
    json_t *status;   /* the last line */
    json_t *services; /* name -> its last state in any line */
    struct map told;  /* name -> struct told */
    json_t *removed;  /* the set of "KIND NAME" that were told */
    bool is_quiet, has_shown_killed;
};

/* By a deploy's action: what is done to a service that exists, and the command's name. */
static const struct verb {
    const char *action, *doing, *command;
} verbs[] = {
    {"deploy", "Updating", "Deploy"},     {"rollback", "Updating", "Rollback"},
    {"stop", "Stopping", "Stop"},         {"start", "Starting", "Start"},
    {"restart", "Restarting", "Restart"},
};

static const struct verb *verb_of(const struct report *r)
{
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++)
        if (spec_says(r->status, "Action", verbs[i].action))
            return &verbs[i];
    return &verbs[0];
}

struct report *report_new(struct pipeline *p, const json_t *wanted, const json_t *changes)
{
    struct report *r = xcalloc(1, sizeof(*r));
    *r = (struct report){.p = p,
                         .changes = changes,
                         .wanted = target_services_by_name(wanted),
                         .services = json_object(),
                         .removed = json_object(),
                         .is_quiet = opts_switch(p->o, "quiet")};
    map_init(&r->told, 0);
    return r;
}

static void told_free(void *arg)
{
    struct told *t = arg;
    progress_done(&t->progress);
    json_decref(t->ending);
    free(t);
}

void report_freep(struct report **r)
{
    if (*r == NULL)
        return;
    map_done(&(*r)->told, told_free);
    json_decref((*r)->wanted);
    json_decref((*r)->status);
    json_decref((*r)->services);
    json_decref((*r)->removed);
    free(*r);
}

static struct told *told_of(struct report *r, const char *name)
{
    struct told *t = map_gets(&r->told, name);
    if (t == NULL) {
        t = xcalloc(1, sizeof(*t));
        progress_init(&t->progress);
        map_set(&r->told, name, strlen(name), t);
    }
    return t;
}

struct progress *report_progress(struct report *r, const char *name)
{
    return &told_of(r, name)->progress;
}

/* ---- on the way ---- */

static bool was_sent(const json_t *service)
{
    return !spec_says(service, "Action", "keep") && !spec_says(service, "State", "waiting") &&
           !spec_says(service, "Outcome", "skipped");
}

static void tell_change(struct report *r, const char *name, const json_t *service, struct told *t)
{
    const bool is_new = spec_says(service, "Action", "create"),
               is_removed = spec_says(service, "Action", "remove");
    const bool goes_back =
        spec_says(service, "State", "going back") || spec_says(service, "State", "back");
    if (!was_sent(service))
        return;
    if (!t->is_sent)
        pipeline_say_change(r->p,
                            is_new       ? "Creating"
                            : is_removed ? "Removing"
                                         : verb_of(r)->doing,
                            "service", name);
    if (goes_back && !t->is_going_back)
        pipeline_say_change(r->p, is_new ? "Stopping" : "Restoring", "service", name);
    t->is_sent = true;
    t->is_going_back = goes_back;
}

static void tell_progress(struct report *r, const char *name, struct progress *progress)
{
    CLEANUP(json_decrefp) json_t *events = r->p->json ? progress_events(progress) : NULL;
    CLEANUP(buf_done) struct buf line = {0};
    size_t i;
    json_t *event;
    json_array_foreach(events, i, event) {
        spec_set(event, "Name", json_string(name));
        pipeline_say(r->p, spec_text(event, "Event"), json_incref(event), NULL);
    }
    if (r->p->json)
        return;
    progress_render(progress, (struct progress_screen){0}, &line);
    if (line.len > 0) {
        CLEANUP(freep) char *text = xasprintf("%s: %.*s", name, (int)line.len - 1, buf_str(&line));
        app_print_line(r->p->a, text);
        (void)fflush(r->p->a->out);
    }
}

/* A service whose guard a node has missed has converged. It is the deploy that reports that. */
static const char *outcome_of(const json_t *service)
{
    return spec_says(service, "Outcome", "unguarded") ? "converged" : spec_text(service, "Outcome");
}

static void tell_ending(struct report *r, const char *name, json_t *service, struct told *t)
{
    const json_t *was = json_get(json_object_get(r->p->services, name), "Spec");
    const json_t *wanted = json_get(json_object_get(r->wanted, name), "Spec") ?: was;
    const struct ending_style style = {.is_quiet = r->is_quiet || r->p->json,
                                       .knows_host_ids =
                                           was != NULL && target_same_list(was, wanted, "Mounts"),
                                       .omits_log = r->has_shown_killed};
    CLEANUP(freep) char *text = NULL;
    json_decref(t->ending);
    t->ending = json_copy(service);
    if (spec_says(service, "Outcome", "unguarded"))
        json_object_update_new(
            t->ending, json_pack("{ss si sn}", "Outcome", "converged", "ExitCode", 0, "Message"));
    json_t *event = json_pack("{ss ss sI}", "Name", name, "Outcome", outcome_of(service),
                              "ExitCode", (json_int_t)spec_number(t->ending, "ExitCode"));
    if (spec_says(service, "Outcome", "stopped"))
        text = r->is_quiet ? NULL : xasprintf("service %s has stopped", name);
    else if (!spec_says(service, "Outcome", "skipped"))
        ending_tell(r->p->a, name, t->ending, style, event);
    else if (!spec_says(service, "Action", "keep"))
        text = xasprintf("Skipping service %s%s%s", name, json_get(service, "Message") ? ": " : "",
                         spec_text(service, "Message"));
    if (text != NULL)
        json_object_set_new(event, "Message", json_string(text));
    r->has_shown_killed |= json_get(event, "KilledTask") != NULL;
    pipeline_say(r->p, "service", event, text);
}

static void tell_service(struct report *r, const char *name, json_t *service)
{
    struct told *t = told_of(r, name);
    const bool has_ended = json_get(service, "Outcome") != NULL;
    tell_change(r, name, service, t);
    if (spec_says(service, "Action", "remove")) {
        if (spec_says(service, "Outcome", "skipped") && t->ending == NULL) {
            app_warn(r->p->a, "service %s is not removed: %s", name, spec_text(service, "Message"));
            t->ending = json_incref(service);
        }
        if (spec_number(service, "ExitCode") == 0 || t->is_going_back)
            return;
    }
    if (r->p->history != NULL)
        progress_read(&t->progress, service);
    if (!r->is_quiet && json_get(service, "Total") != NULL &&
        !spec_says(service, "Outcome", "skipped") && !spec_says(r->status, "Action", "stop"))
        tell_progress(r, name, &t->progress);
    if (!r->is_quiet && !r->p->json && !has_ended)
        service_show_crash_loop(r->p->a, &t->progress);
    const bool keeps_cause = t->is_going_back && spec_number(t->ending, "ExitCode") != 0;
    if (has_ended && !keeps_cause && !spec_says(t->ending, "Outcome", outcome_of(service)))
        tell_ending(r, name, service, t);
}

static void tell_removed(struct report *r, const json_t *objects)
{
    size_t i;
    json_t *object;
    json_array_foreach(objects, i, object) {
        const char *kind = spec_text(object, "Kind"), *name = spec_text(object, "Name");
        CLEANUP(freep) char *key = xasprintf("%s %s", kind, name);
        if (json_object_get(r->removed, key) == NULL)
            pipeline_say_change(r->p, "Removing", kind, name);
        json_object_set_new(r->removed, key, json_true());
    }
}

void report_take(struct report *r, json_t *line)
{
    json_t *changed = json_get(line, "Services"), *service;
    CLEANUP(json_decrefp) json_t *before = r->status, *unsent = json_object();
    const char *name, *job = spec_text(line, "WaitingFor");
    r->status = json_incref(line);
    json_object_foreach(changed, name, service) {
        if (before == NULL && r->p->a->is_rerun) /* it has not made the changes that it finds */
            told_of(r, name)->is_sent = was_sent(service);
        json_object_set(r->services, name, service);
        if (told_of(r, name)->is_sent) /* these come first: the others may have waited for them */
            tell_service(r, name, service);
        else
            json_object_set(unsent, name, service);
    }
    json_object_foreach(unsent, name, service)
        tell_service(r, name, service);
    tell_removed(r, json_get(line, "Removed"));
    if (job[0] == '\0' || spec_says(before, "WaitingFor", job) || report_is_over(r))
        return;
    CLEANUP(freep)
    char *text = xasprintf("Waiting for job %s to end; `%s service rm %s` stops it", job,
                           r->p->a->prog, job);
    pipeline_say(r->p, "waiting", json_pack("{ss}", "For", job), text);
}

bool report_is_over(const struct report *r)
{
    const char *name;
    json_t *service;
    if (spec_says(r->status, "State", "watching") || spec_says(r->status, "State", "ended"))
        return true;
    if (!opts_switch(r->p->o, "detach") || !spec_says(r->status, "State", "rolling") ||
        json_get(r->status, "FailedService") != NULL || json_get(r->status, "CanceledBy") != NULL)
        return false;
    json_object_foreach(r->services, name, service) /* a job is removed whenever it has ended */
        if (spec_says(service, "State", "waiting") &&
            !(spec_says(service, "Action", "remove") && spec_says(r->status, "WaitingFor", name)))
            return false;
    return true;
}

/* ---- at the end ---- */

/* As after a failed release that was undone. It is no error, and goes no further back, because
 * pipelines run `swarm deploy || swarm rollback`. */
static bool is_idle_rollback(const struct report *r)
{
    size_t i;
    json_t *change;
    json_array_foreach(r->changes, i, change)
        if (!spec_says(change, "Action", "none") && !spec_says(change, "Action", "keep") &&
            !json_is_true(json_get(change, "IsBack")))
            return false;
    return json_array_size(r->changes) > 0 && spec_says(r->status, "Action", "rollback");
}

/* The addresses stay last, for the scripts that read them. */
static void tell_success(struct report *r)
{
    const json_int_t revision = spec_number(r->status, "Revision");
    CLEANUP(freep) char *runs = xasprintf(" Stack %s runs revision %lld.", r->p->stack, revision);
    if (is_idle_rollback(r))
        (void)fprintf(
            r->p->a->out,
            "No service was rolled back, because that version runs already. To go back "
            "further, choose a revision in `%1$s stack history %2$s`, and run `%1$s stack "
            "rollback %2$s@REVISION`.\n",
            r->p->a->prog, r->p->stack);
    else if (!spec_says(r->status, "Outcome", "held") && !opts_switch(r->p->o, "detach"))
        (void)fprintf(r->p->a->out, "%s succeeded.%s\n", verb_of(r)->command,
                      revision != 0 ? runs : "");
    if (spec_says(r->status, "Action", "stop"))
        return;
    CLEANUP(json_decrefp) json_t *all = json_array();
    const char *name;
    json_t *service;
    json_object_foreach(r->services, name, service)
        json_array_append(all, json_get(service, "Published"));
    port_probe(r->p->a->out, all, PORT_PROBE_WAIT_MS);
    json_object_foreach(r->services, name, service) {
        published_print(r->p->a->out, name, json_get(service, "Published"));
        routed_print(r->p->a, json_get(service, "Routes"));
    }
}

static void explain_timeout(struct report *r, struct err *e)
{
    CLEANUP(buf_done) struct buf open = {0};
    const char *name;
    json_t *service;
    bool has_sent = false;
    json_object_foreach(r->services, name, service) {
        const struct progress *p = report_progress(r, name);
        has_sent |= was_sent(service);
        if (json_get(service, "Outcome") != NULL)
            continue;
        if (p->late_task != NULL) {
            CLEANUP(json_decrefp) json_t *words = last_words_fetch(r->p->a, p->late_task);
            last_words_print(r->p->a, words);
        }
        buf_addf(&open, "%s%s ", open.len > 0 ? ", " : "", name);
        if (spec_says(service, "State", "waiting"))
            buf_adds(&open, "is not changed yet");
        else if (spec_says(r->status, "Action", "stop"))
            buf_adds(&open, "has not stopped");
        else if (p->crash_loop != NULL || p->awaits_earlier_run)
            buf_adds(&open, p->crash_loop != NULL ? "is in a crash loop" : JOB_WAITS_TEXT);
        else
            buf_addf(&open, "has %zu of %zu tasks", p->n_done, p->n_slots + p->n_unlisted);
    }
    if (json_get(r->status, "WaitingFor") != NULL)
        buf_addf(&open, "; job %s is still running%s", spec_text(r->status, "WaitingFor"),
                 has_sent ? "" : ", so nothing was changed yet");
    (void)err_set(e, ERR_TIMEOUT, "stack %s: --timeout expired: %s; %s in the background",
                  r->p->stack, buf_str(&open),
                  r->p->history != NULL ? "the deploy continues" : "submitted changes continue");
}

static enum left_running left_of(const json_t *status)
{
    return spec_says(status, "State", "going back") ? LEFT_GOING_BACK
           : spec_says(status, "Running", "old")    ? LEFT_OLD
           : spec_says(status, "Running", "none")   ? LEFT_NONE
           : spec_says(status, "Running", "mixed")  ? LEFT_MIXED
                                                    : LEFT_NEW;
}

/* Those that have only followed another one back are no cause. */
static bool is_cause(const json_t *ending)
{
    return spec_number(ending, "ExitCode") != 0 && !spec_says(ending, "Outcome", "interrupted") &&
           (!spec_says(ending, "Outcome", "rolled back") || json_get(ending, "FailedTask") != NULL);
}

static void tell_failure(struct report *r)
{
    CLEANUP(json_decrefp) json_t *causes = json_array(), *routes = json_array();
    const char *failed = spec_text(r->status, "FailedService"), *name;
    json_t *first = json_object_get(r->services, failed), *service;
    bool is_of_stack =
        !spec_says(first, "Action", "update") || json_is_true(json_get(first, "Job"));
    json_array_extend(routes, json_get(first, "Routes"));
    const bool has_own_routes = json_array_size(routes) > 0;
    bool is_any_back = false;
    json_object_foreach(r->services, name, service) {
        is_any_back |= spec_says(service, "State", "back");
        json_t *ending = told_of(r, name)->ending;
        if (service == first && ending != NULL) { /* its tasks are counted as they are now */
            json_object_set(ending, "Done", json_get(service, "Done"));
            json_array_insert(causes, 0, ending);
            continue;
        }
        if (is_cause(ending))
            json_array_append(causes, ending);
        json_array_extend(routes, json_get(service, "Routes"));
        is_of_stack |= (was_sent(service) && !json_is_true(json_get(service, "Job"))) ||
                       (!has_own_routes && json_array_size(routes) > 0);
    }
    (void)fflush(r->p->a->out);
    failure_print(r->p->a->err,
                  &(struct failure){
                      .prog = r->p->a->prog,
                      .command = verb_of(r)->command,
                      .stack = r->p->stack,
                      .is_canceled = spec_says(r->status, "Outcome", "interrupted"),
                      .left = left_of(r->status),
                      .is_of_stack = is_of_stack || json_array_size(causes) == 0,
                      .routes = routes,
                      .has_migrated = json_is_true(json_get(r->status, "Migrated")),
                      .needs_person = json_string_value(json_get(r->status, "NeedsPerson")),
                      .is_partly_back = is_any_back,
                      .causes = causes,
                  });
    r->p->has_reported = true;
}

static void explain_superseded(const struct report *r, struct err *e)
{
    CLEANUP(json_decrefp) json_t *latest = NULL;
    const struct pipeline *p = r->p;
    (void)app_getf(p->a, "/swarm.v1/stacks/%s/deploys", p->stack, &latest, NULL);
    CLEANUP(freep) char *who = pipeline_name_deployer(latest);
    if (json_get(r->status, "FailedService") != NULL &&
        (latest == NULL || spec_says(latest, "ID", spec_text(r->status, "ID"))))
        (void)err_set(e, ERR_UNKNOWN, "stack %s: superseded: another client has changed service %s",
                      p->stack, spec_text(r->status, "FailedService"));
    else
        (void)err_set(e, ERR_UNKNOWN, "stack %s: superseded by %s, which takes over the deploy",
                      p->stack, who);
}

/* The summary's message; and for people, unless that says it all, the whole story. */
static void explain_failure(struct report *r, const char *outcome, struct err *e)
{
    const char *name, *failed = spec_text(r->status, "FailedService");
    json_t *service;
    (void)err_set(e, ERR_UNKNOWN, "stack %s did not converge: %s%s%s%s", r->p->stack,
                  failed[0] != '\0' ? "service " : "", failed, failed[0] != '\0' ? ": " : "",
                  outcome);
    json_object_foreach(r->services, name, service) {
        if (spec_says(service, "Outcome", "unguarded") && strcmp(outcome, "unguarded") == 0)
            (void)err_set(e, ERR_UNKNOWN, "%s", spec_text(service, "Message"));
        else if (spec_says(service, "Outcome", "unguarded"))
            app_warn(r->p->a, "%s", spec_text(service, "Message"));
    }
    if (strcmp(outcome, "superseded") == 0)
        explain_superseded(r, e);
    else if (strcmp(outcome, "unguarded") != 0 && json_object_size(r->services) > 0)
        tell_failure(r);
}

int report_conclude(struct report *r, int rv, struct err *e)
{
    struct pipeline *p = r->p;
    const char *name;
    json_t *service;
    json_object_foreach(r->services, name, service) {
        const bool is_unsent = spec_says(service, "State", "waiting") && p->history == NULL;
        const char *open = is_unsent ? "skipped" : "goes on";
        if (!spec_says(service, "Action", "remove"))
            json_object_set_new(
                spec_object(p->summary, "Services"), name,
                json_string(json_get(service, "Outcome") != NULL ? outcome_of(service) : open));
    }
    const json_t *decided =
        json_get(r->status, "Outcome") != NULL
            ? r->status
            : json_object_get(r->services, spec_text(r->status, "FailedService"));
    const char *outcome = spec_text(decided, "Outcome");
    const int exit_code = (int)spec_number(decided, "ExitCode");
    if (exit_code != EXIT_DONE && (rv == 0 || rv == ERR_TIMEOUT)) {
        explain_failure(r, outcome, e);
        return pipeline_end_with(p, exit_code, outcome);
    }
    if (rv == ERR_TIMEOUT)
        explain_timeout(r, e);
    if (rv < 0)
        return rv;
    json_object_foreach(r->services, name, service) { /* --detach does not wait for its outcome */
        if (json_get(service, "Unguarded") == NULL)
            continue;
        (void)err_set(e, ERR_UNKNOWN, "%s", spec_text(service, "Unguarded"));
        return pipeline_end_with(p, EXIT_DEGRADED, "unguarded");
    }
    if (!r->is_quiet && !p->json)
        tell_success(r);
    (void)pipeline_end_with(p, EXIT_DONE, opts_switch(p->o, "detach") ? "detached" : outcome);
    return 0;
}
