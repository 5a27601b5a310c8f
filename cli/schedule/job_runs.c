/* job_runs.c - `job run` and `job logs`: the output of one run, task after task. */
#include <errno.h>
#include <sys/timerfd.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/query.h"
#include "cli/base/wait_flags.h"
#include "cli/logs/logs.h"
#include "cli/schedule/job.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

#define POLL_MS       100
#define RETRY_MS      1000
#define SILENT_MS_MAX 60000 /* longer than an election, or the restart of a daemon */

/* `number` 0: the last one that has started. Borrowed; NULL if there is none. */
static json_t *find_run(const json_t *job, long long number)
{
    json_t *found = NULL, *run;
    size_t i;
    json_array_foreach(json_get(job, "Runs"), i, run)
        if (number != 0 ? spec_number(run, "Number") == number : json_get(run, "StartedAt") != NULL)
            found = run;
    return found;
}

/* Only if the task is one of several. */
static void print_heading(struct app *a, const json_t *run, const char *id)
{
    if (json_array_size(json_get(run, "Tasks")) > 1) {
        CLEANUP(freep) char *shown = app_escaped(id);
        (void)fflush(a->out);
        (void)fprintf(a->err, "==> task %s <==\n", shown);
    }
}

/* Until the task ends, or --timeout passes. */
static int follow_task(struct app *a, const char *id, struct err *e)
{
    const struct itimerspec at = {
        .it_value = {.tv_sec = a->deadline_ms / 1000, .tv_nsec = a->deadline_ms % 1000 * 1000000}};
    CLEANUP(closep) int timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    if (timer < 0 || timerfd_settime(timer, TFD_TIMER_ABSTIME, &at, NULL) < 0) /* 0: never */
        return err_errno(e, errno, "set a timer");
    return logs_follow_task(a, id, false, timer, e);
}

int job_logs(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *job = NULL;
    uint64_t number = 0;
    if (o->n_args > 1 &&
        (units_parse_uint(o->args[1], INT64_MAX, &number, NULL) < 0 || number == 0))
        return err_set(e, ERR_INVALID, "\"%s\" is not the number of a run", o->args[1]);
    if (app_getf(a, "/swarm.v1/jobs/%s", o->args[0], &job, e) < 0)
        return e->code;
    json_t *run = find_run(job, (long long)number), *task;
    if (run == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "job %s has no such run; `swarm job history` lists those "
                       "that are kept",
                       o->args[0]);
    size_t i, n_shown = 0;
    int code = 0;
    json_array_foreach(json_get(run, "Tasks"), i, task) {
        if (!json_is_true(json_get(task, "HasContainer")))
            continue;
        n_shown++;
        print_heading(a, run, spec_text(task, "ID"));
        int rv = logs_show_task(a, o, spec_text(task, "ID"), e);
        if (rv == ERR_INVALID)
            return rv;
        if (rv < 0)
            app_report(a, e);
        code = rv != 0 ? EXIT_ERROR : code;
    }
    if (n_shown == 0)
        return err_set(e, ERR_NOT_FOUND,
                       "run %lld has no output, as no container of it was started (%s%s%s)",
                       spec_number(run, "Number"), spec_text(run, "Result"),
                       json_get(run, "Message") != NULL ? ": " : "", spec_text(run, "Message"));
    return code;
}

/* `printed`: task id -> true once its output was shown, else why it was last said to wait. The
 * run's result does not depend on its output, so a broken stream is only a warning. */
static void show_changes(struct app *a, const json_t *run, bool has_ended, json_t *printed)
{
    size_t i;
    json_t *task;
    json_array_foreach(json_get(run, "Tasks"), i, task) {
        const char *id = spec_text(task, "ID");
        json_t *why = json_get(task, "Err"), *before = json_object_get(printed, id);
        bool has_started = spec_says(task, "State", "running") ||
                           (json_is_true(json_get(task, "HasContainer")) &&
                            (has_ended || spec_says(task, "State", "complete") ||
                             spec_says(task, "State", "failed")));
        struct err e = {0};
        if (json_is_true(before))
            continue;
        if (has_started) {
            json_object_set_new(printed, id, json_true());
            print_heading(a, run, id);
            if ((has_ended ? logs_show_task(a, NULL, id, &e) : follow_task(a, id, &e)) < 0)
                app_warn(a, "the output is incomplete: %s", e.msg);
        } else if (spec_says(task, "State", "pending") && why != NULL && !json_equal(why, before)) {
            json_object_set(printed, id, why);
            app_warn(a, "a task is waiting: %s", spec_text(task, "Err"));
        }
    }
}

static int exit_code_of(struct app *a, const char *name, const json_t *run)
{
    struct err e;
    long long code = spec_number(run, "ExitCode");
    if (spec_says(run, "Result", "succeeded"))
        return EXIT_DONE;
    (void)err_set(&e, ERR_UNKNOWN, "job %s: run %lld %s: %s", name, spec_number(run, "Number"),
                  spec_text(run, "Result"), spec_text(run, "Message"));
    app_report(a, &e);
    return code > 0 && code < 256 ? (int)code : EXIT_NOT_RUN;
}

static int await_run(struct app *a, const char *name, long long number, struct err *e)
{
    CLEANUP(json_decrefp) json_t *printed = json_object();
    for (int64_t heard_ms = app_monotonic_ms();;) {
        CLEANUP(json_decrefp) json_t *job = NULL;
        int rv = app_getf(a, "/swarm.v1/jobs/%s", name, &job, e);
        const json_t *run = find_run(job, number);
        if (rv == 0 && run == NULL)
            rv = err_set(e, ERR_NOT_FOUND, "it is no longer kept");
        if (rv == ERR_NOT_FOUND || (rv < 0 && app_monotonic_ms() - heard_ms > SILENT_MS_MAX))
            return err_wrap(e, "the result of run %lld is not known", number);
        if (rv == 0) {
            bool has_ended = json_get(run, "EndedAt") != NULL;
            show_changes(a, run, has_ended, printed);
            if (has_ended)
                return exit_code_of(a, name, run);
            heard_ms = app_monotonic_ms();
        }
        if (wait_check_deadline(a, "the run", e) < 0)
            return e->code;
        (void)client_pause(a->client, rv == 0 ? POLL_MS : RETRY_MS);
    }
}

/* All codes but EXIT_NOT_RUN are the command's own, as with `stack run`. */
int job_run(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *answer = NULL;
    CLEANUP(query_done) struct query q;
    query_init(&q, "/swarm.v1/jobs/%s/run", o->args[0]);
    int rv = client_json(a->client, "POST", query_path(&q), NULL, &answer, e);
    if (rv == 0 && opts_switch(o, "detach"))
        (void)fprintf(a->out, "%lld\n", spec_number(answer, "Number"));
    else if (rv == 0)
        rv = await_run(a, o->args[0], spec_number(answer, "Number"), e);
    if (rv < 0)
        app_report(a, e);
    return rv < 0 ? EXIT_NOT_RUN : rv;
}
