/* stack_submit.c - see stack_submit.h. */
#include "cli/stack/stack_submit.h"

#include <sys/param.h>
#include <sys/random.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/outage.h"
#include "cli/base/query.h"
#include "cli/compose/refusal.h"
#include "cli/service/service.h"
#include "cli/spec/edit/spec.h"
#include "cli/stack/stack.h"
#include "cli/stack/stack_commit.h"
#include "cli/stack/stack_notes.h"
#include "cli/stack/stack_pipeline.h"
#include "cli/stack/stack_report.h"
#include "cli/stack/stack_target.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/reason.h"
#include "common/text/compare.h"
#include "common/text/hex.h"

#define DEPLOYS       "/swarm.v1/stacks/%s/deploys"
#define KEY_BYTES     16
#define RECONNECT_MS  200
#define RESUBMIT_MS   1000  /* where there is no deploy to follow */
#define ANSWER_MS_MIN 10000 /* a submission gets its answer also under a short --timeout */
#define SILENCE_MS    10000 /* a stream has a line every 2 s */

/* ---- following ---- */

struct follower {
    struct pipeline *p;
    const char *id;
    struct report *report; /* NULL: the deploy is another's, and is followed until it lets go */
    struct buf unread;     /* the beginning of a line */
    struct outage outage;
    bool is_over, wants_cancel, has_canceled;
};

static int on_status(void *arg, const char *bytes, size_t n, struct err *e)
{
    struct follower *f = arg;
    f->outage.is_on = false;
    for (const char *end; !f->is_over && (end = memchr(bytes, '\n', n)) != NULL; bytes = end + 1) {
        buf_add(&f->unread, bytes, (size_t)(end - bytes));
        n -= (size_t)(end + 1 - bytes);
        CLEANUP(json_decrefp) json_t *line = json_parse(buf_str(&f->unread), f->unread.len, e);
        f->unread.len = 0;
        if (line == NULL)
            return err_set(e, ERR_IO, "the deploy's status is not JSON");
        if (json_object_size(line) == 0)
            continue;
        if (f->report != NULL)
            report_take(f->report, line);
        f->is_over = f->report != NULL ? report_is_over(f->report)
                                       : !json_is_true(json_get(line, "Attended"));
    }
    buf_add(&f->unread, bytes, n);
    if (f->unread.len > CLIENT_BODY_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "a line of the deploy's status is too long");
    return f->is_over || pipeline_is_late(f->p) ? err_set(e, ERR_EOF, "enough was read") : 0;
}

/* Cancels the deploy if that is due, or else reads its status for as long as that lasts. */
static int follow_once(struct follower *f, struct err *e)
{
    struct client *client = f->p->a->client;
    CLEANUP(query_done) struct query q;
    query_init(&q, DEPLOYS, f->p->stack);
    query_add(&q, "id", f->id);
    if (f->wants_cancel && !f->has_canceled) {
        if (client_json(client, "DELETE", query_path(&q), NULL, NULL, e) < 0)
            return e->code;
        f->has_canceled = true;
    }
    query_add(&q, "follow", "1");
    f->unread.len = 0;
    const struct request r = {.method = "GET", .path = query_path(&q), .silence_ms = SILENCE_MS};
    return client_stream(client, &r, on_status, f, NULL, e);
}

static void tell_cancel(const struct pipeline *p)
{
    (void)fputs("Canceling the deploy. Press Ctrl-C again to leave without waiting for it.\n",
                p->a->err);
}

/* 0 once it is over. Else ERR_TIMEOUT, ERR_CANCELED after a signal, or the managers' error. */
static int follow(struct follower *f, struct err *e)
{
    struct pipeline *p = f->p;
    int rv = 0;
    pipeline_set_alarm(p, p->deadline_ms);
    while (rv == 0 && !f->is_over) {
        const int signal_number = pipeline_take_signal(p);
        if (signal_number == SIGINT && f->report != NULL && !f->wants_cancel) {
            f->wants_cancel = true;
            tell_cancel(p);
        } else if (signal_number != 0 && signal_number != SIGALRM) {
            rv = err_set(e, ERR_CANCELED, "interrupted");
        } else if (pipeline_is_late(p)) {
            rv = err_set(e, ERR_TIMEOUT, "--timeout expired");
        } else if ((rv = follow_once(f, e)) == 0 || f->is_over || rv == ERR_CANCELED ||
                   pipeline_is_late(p) ||
                   outage_is_borne(&f->outage, p->a, rv, e, app_monotonic_ms())) {
            rv = 0;
            if (!f->is_over) /* a signal ends the pause */
                (void)client_pause(p->a->client, RECONNECT_MS);
        }
    }
    pipeline_set_alarm(p, -1);
    buf_done(&f->unread);
    return rv;
}

static int follow_ours(struct pipeline *p, const struct target *t, const json_t *answer,
                       bool wants_cancel, struct err *e)
{
    CLEANUP(report_freep) struct report *report = report_new(p, t->wanted, t->changes);
    struct follower f = {p, spec_text(answer, "ID"), report, .wants_cancel = wants_cancel};
    report_take(report, json_get(answer, "Status"));
    f.is_over = !wants_cancel && report_is_over(report);
    int rv = report_conclude(report, follow(&f, e), e);
    if (rv == ERR_NOT_FOUND) {
        (void)err_set(
            e, ERR_UNKNOWN,
            "stack %s: superseded: the stack was removed, or later deploys have taken over",
            p->stack);
        return pipeline_end_with(p, EXIT_SUPERSEDED, "superseded");
    }
    if (rv != ERR_CANCELED)
        return rv < 0 && p->exit_code == 0 && rv != ERR_TIMEOUT
                   ? err_wrap(e, "stack %s: the deploy continues, but its outcome is unknown",
                              p->stack)
                   : rv;
    (void)err_set(e, rv, "stack %s: interrupted; %s in the background: see `%s stack history %s`",
                  p->stack,
                  f.has_canceled ? "the canceled deploy goes back" : "the deploy continues",
                  p->a->prog, p->stack);
    return pipeline_end_with(p, EXIT_INTERRUPTED, "interrupted");
}

/* ---- submitting ---- */

bool stack_is_repeat(const struct pipeline *p)
{
    size_t i;
    json_t *row;
    json_array_foreach(p->history, i, row)
        if (p->rerun.id != NULL && json_object_get(json_get(row, "Requests"), p->rerun.id) != NULL)
            return true;
    return p->rerun.version != 0;
}

/* It may be called again after a wait, in which the stack has changed. */
static int add_target(struct pipeline *p, struct target *t, json_t *body, struct err *e)
{
    if (t->wanted == NULL || stack_is_repeat(p))
        return 0;
    if (!p->is_rollback && (target_resolve(t, p, e) < 0 || target_check_images(t, p, e) < 0))
        return e->code;
    if (json_get(body, "RegistryAuth") == NULL)
        json_object_set_new(body, "RegistryAuth", target_logins(t, p));
    if (p->is_rollback)
        return 0;
    target_note_public(t, p);
    json_object_set(body, "Services", t->only);
    return json_object_update_new(
        body,
        json_pack("{sO sO* sb sb sO* sO* sO* ss*}", "Wanted", t->wanted, "Data", t->data, "Prune",
                  t->prunes, "RunJobs", t->runs_jobs, "Source", t->source, "Commit", t->commit,
                  "Unstored", t->unstored, "Notes", p->notes.len > 0 ? buf_str(&p->notes) : NULL));
}

/* *ret gets the body of a refusal too. A request that Ctrl-C has cut off may have arrived, so it is
 * sent again under its key, to learn which deploy is to be canceled. */
static int post(struct pipeline *p, json_t *body, json_t **ret, bool *wants_cancel, struct err *e)
{
    uint8_t random[KEY_BYTES];
    if (getrandom(random, sizeof(random), 0) != sizeof(random))
        return err_set(e, ERR_IO, "cannot get random numbers from the kernel");
    CLEANUP(freep) char *key = hex_text(random, sizeof(random));
    CLEANUP(response_done) struct response response = {0};
    CLEANUP(query_done) struct query q;
    query_init(&q, DEPLOYS, p->stack);
    const int64_t now_ms = app_monotonic_ms();
    json_object_set_new(body, "TimeoutMs", json_integer(MAX(p->deadline_ms - now_ms, 1)));
    const struct request r = {
        .method = "POST", .path = query_path(&q), .body = body, .key = key, .name = p->rerun.name};
    pipeline_set_alarm(p, MAX(p->deadline_ms, now_ms + ANSWER_MS_MIN));
    int rv = client_call(p->a->client, &r, &response, e);
    const int signal_number = rv == ERR_CANCELED ? pipeline_take_signal(p) : 0;
    if (signal_number == SIGINT) {
        *wants_cancel = true;
        tell_cancel(p);
        rv = client_call_once(p->a->client, &r, &response, e);
    }
    pipeline_set_alarm(p, -1);
    if (rv < 0 && signal_number != 0) {
        (void)err_set(e, ERR_TIMEOUT,
                      "stack %s: %s before the managers answered, so the deploy may or may not "
                      "run: see `%s stack history %s`",
                      p->stack, signal_number == SIGALRM ? "--timeout expired" : "interrupted",
                      p->a->prog, p->stack);
        return signal_number == SIGALRM ? ERR_TIMEOUT
                                        : pipeline_end_with(p, EXIT_INTERRUPTED, "interrupted");
    }
    if (rv < 0)
        return rv;
    *ret = json_parse(buf_str(&response.body), response.body.len, NULL);
    if (response.status >= 400)
        return *wants_cancel ? err_set(e, ERR_CANCELED, "interrupted")
                             : response_error(&response, e);
    return json_is_object(json_get(*ret, "Status"))
               ? 0
               : err_set(e, ERR_CORRUPT, "the managers' answer has no status of the deploy");
}

/* Until it is worth submitting again. `awaited` is what the user was last told of. */
static int await_obstacle(struct pipeline *p, const json_t *refusal, char **awaited, struct err *e)
{
    const bool is_busy = e->reason == REASON_DEPLOY_BUSY;
    CLEANUP(freep)
    char *who = is_busy ? pipeline_name_deployer(refusal) : xstrdup("the upgrade of the managers");
    if ((is_busy || *awaited == NULL) && !is_same_text(*awaited, who)) {
        CLEANUP(freep)
        char *text = is_busy
                         ? xasprintf("Waiting for %s, which is deploying stack %s", who, p->stack)
                         : xasprintf("Waiting for %s: %s", who, e->msg);
        pipeline_say(p, "waiting", json_pack("{ss}", "For", who), text);
        free(*awaited);
        *awaited = STEAL(who);
    }
    struct follower f = {.p = p, .id = spec_text(refusal, "ID")};
    int rv = is_busy && f.id[0] != '\0' ? follow(&f, e) : 0;
    if (rv == 0 || rv == ERR_NOT_FOUND)
        rv = pipeline_rest(p, f.is_over ? RECONNECT_MS : RESUBMIT_MS, e);
    p->read_ms = -1;
    if (rv == ERR_CANCELED || rv == 0)
        return rv;
    return err_wrap(e, "stack %s: nothing was changed, while waiting for %s", p->stack, *awaited);
}

static void tell_plan(struct pipeline *p, struct target *t, const json_t *answer)
{
    json_decref(t->changes);
    t->changes = json_incref(json_get(answer, "Changes"));
    if (p->is_rollback) { /* the restored revision lacks the protections that the rollback keeps */
        json_decref(t->wanted);
        t->wanted = json_incref(json_get(answer, "Wanted"));
    }
    if (p->json || !opts_switch(p->o, "quiet"))
        target_show(t, p, false);
}

static int refuse(struct pipeline *p, struct target *t, const json_t *refusal, struct err *e)
{
    switch (e->reason) {
    case REASON_NO_PLACE:
        tell_plan(p, t, refusal);
        return pipeline_end_with(p, EXIT_PLACEMENT, "no place");
    case REASON_DEPLOY_OVERTAKEN:
        return pipeline_end_with(p, EXIT_SUPERSEDED, "superseded");
    case REASON_DEPLOY_BUSY:
    case REASON_PLAN_OUTDATED:
    case REASON_RELEASES_MIXED:
        return e->code = ERR_CONFLICT;
    default:
        refusal_locate(t->places, p->stack, e);
        return e->code;
    }
}

static void tell_changes(struct pipeline *p, const json_t *changes)
{
    size_t i, k;
    json_t *change, *warning;
    json_array_foreach(changes, i, change) {
        const bool is_new = spec_says(change, "Action", "create");
        json_array_foreach(p->is_rollback ? NULL : json_get(change, "DataWarnings"), k, warning)
            if (json_is_string(warning))
                stack_note_warn(p, "%s", json_string_value(warning));
        if (!spec_says(change, "Kind", "service") &&
            (is_new || spec_says(change, "Action", "replace")))
            pipeline_say_change(p, is_new ? "Creating" : "Replacing", spec_text(change, "Kind"),
                                spec_text(change, "Name"));
    }
}

/* The services that a project's restart spares. */
static void tell_left(struct pipeline *p, const json_t *changes)
{
    size_t i;
    json_t *change;
    json_array_foreach(changes, i, change) {
        const char *name = spec_text(change, "Name");
        CLEANUP(freep)
        char *text = xasprintf(
            "Leaving service %s, which keeps data for others: name it to restart it", name);
        if (spec_says(change, "Action", "keep") && spec_says(change, "Kind", "service"))
            pipeline_say(
                p, "change",
                json_pack("{ss ss ss}", "Doing", "leaving", "Kind", "service", "Name", name), text);
    }
}

static void tell_answer(struct pipeline *p, struct target *t, const json_t *answer)
{
    json_t *revision = json_get(answer, "Revision"), *id = json_get(answer, "ID");
    if (json_is_true(json_get(answer, "Repeated"))) {
        if (p->rerun.name != NULL) /* else it was our own first attempt, whose answer was lost */
            rerun_tell(p->a);
    } else if (json_integer_value(revision) != 0) {
        tell_plan(p, t, answer);
        tell_changes(p, t->changes);
    } else {
        tell_left(p, json_get(answer, "Changes"));
    }
    service_print_warnings(p->a, answer);
    json_object_set(p->summary, "Deploy", id);
    if (json_integer_value(revision) == 0)
        return;
    CLEANUP(freep)
    char *text = xasprintf("Revision %s@%lld", p->stack, json_integer_value(revision));
    json_object_set(p->summary, "Revision", revision);
    pipeline_say(p, "revision", json_pack("{sO sO*}", "Revision", revision, "Deploy", id), text);
}

/* Of settings that change no service. */
static int tell_stored(struct pipeline *p, const json_t *answer)
{
    const json_t *changes = json_get(answer, "Changes");
    size_t i;
    json_t *change;
    json_array_foreach(changes, i, change)
        pipeline_say_change(p, spec_says(change, "Action", "remove") ? "Removing" : "Storing",
                            "setting", spec_text(change, "Name"));
    service_print_warnings(p->a, answer);
    CLEANUP(freep)
    char *text = xasprintf(
        json_array_size(changes) == 0 ? "Stack %s has these settings already."
        : json_object_size(p->services) == 0
            ? "There is no stack %s yet. Its next deploy creates it with these settings."
            : "Stack %s has the new settings for its next deploy. No service was changed.",
        p->stack);
    pipeline_say(p, "stored", NULL, opts_switch(p->o, "quiet") ? NULL : text);
    return 0;
}

int stack_submit(struct pipeline *p, struct target *t, json_t *body, struct err *e)
{
    const char *on_conflict = opts_text(p->o, "on-conflict");
    CLEANUP(freep) char *awaited = NULL;
    bool wants_cancel = false;
    json_object_update_new(body, json_pack("{ss ss ss* sb sb sI}", "Message",
                                           opts_text(p->o, "message"), "OnConflict", on_conflict,
                                           "Began", p->began, "Detach", opts_switch(p->o, "detach"),
                                           "HasOwnTimeout", opts_is_set(p->o, "timeout"),
                                           "VerifyMs", (json_int_t)service_verify_ms(p->a)));
    if (!p->a->reads_uploads)
        json_object_set_new(body, "Person", stack_commit_find_person());
    pipeline_catch_signals(p);
    for (;;) {
        CLEANUP(json_decrefp) json_t *answer = NULL;
        int rv = add_target(p, t, body, e);
        if (rv == 0 && pipeline_take_signal(p) != 0) /* it has cut the lookups short */
            rv = err_set(e, ERR_CANCELED, "interrupted");
        if (rv == 0 && (rv = post(p, body, &answer, &wants_cancel, e)) == 0) {
            if (json_get(body, "Settings") != NULL && spec_number(answer, "Revision") == 0)
                return tell_stored(p, answer);
            tell_answer(p, t, answer);
            return follow_ours(p, t, answer, wants_cancel, e);
        }
        /* In an upgrade, managers restart and one of the old release may lead for a while. */
        const bool passes =
            e->reason == REASON_DEPLOY_BUSY || e->reason == REASON_RELEASES_MIXED ||
            (awaited != NULL && (pipeline_may_retry(rv) || e->reason == REASON_NO_ROUTE));
        if (p->exit_code != 0)
            return rv;
        if (!passes || strcmp(on_conflict, "fail") == 0)
            return refuse(p, t, answer, e);
        if (await_obstacle(p, answer, &awaited, e) < 0)
            return e->code;
    }
}
