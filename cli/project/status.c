/* status.c - see status.h. The manager's answer becomes a summary, which is what --json prints, and
 * the text is made of that alone. */
#include "cli/project/status.h"

#include <ctype.h>
#include <stdarg.h>
#include <string.h>
#include <sys/param.h>

#include "cli/base/app.h"
#include "cli/base/format.h"
#include "cli/routes/routed.h"
#include "cli/spec/edit/spec.h"
#include "cli/stack/stack.h"
#include "cli/stack/stack_pipeline.h"
#include "cli/stack/stack_project.h"
#include "cli/terminal/terminal.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/compare.h"
#include "common/text/units.h"
#include "common/time_units.h"

/* With these, the text has at most 24 lines unless some are wrapped. */
#define SERVICES_SHOWN  8
#define ADDRESSES_SHOWN 3
#define PROBLEMS_SHOWN  3

int status_not_deployed(const struct app *a, const char *stack, struct err *e)
{
    return err_set(e, ERR_NOT_FOUND, "stack %s has no services on this swarm: run `%s deploy`",
                   stack, a->prog);
}

/* ---- the summary ---- */

/* Takes `message` and `command`. */
static void add_problem(json_t *summary, const char *subject, json_t *message, json_t *command)
{
    json_array_append_new(
        json_get(summary, "Problems"),
        json_pack("{ss so so}", "Subject", subject, "Message", message, "Command", command));
}

/* The row of the history whose version the service runs; NULL: it was changed by hand. */
static json_t *revision_of(const json_t *answer, const char *service)
{
    size_t i;
    json_t *row;
    json_array_foreach(json_get(answer, "History"), i, row)
        if (json_has_text(json_get(row, "Services"), service))
            return row;
    return NULL;
}

static void add_addresses(json_t *summary, const char *name, const json_t *service)
{
    json_t *all = json_get(summary, "Addresses"), *v;
    size_t i;
    json_array_foreach(json_get(service, "Routes"), i, v) {
        CLEANUP(freep) char *url = routed_url(v);
        CLEANUP(json_decrefp) json_t *problems = routed_problems(v);
        json_array_append_new(all, json_pack("{ss ss}", "Address", url, "Service", name));
        if (json_array_size(problems) > 0 && spec_number(v, "RunningTasks") > 0)
            add_problem(summary, spec_text(service, "Name"),
                        json_incref(json_array_get(problems, 0)), json_string("swarm route ls"));
    }
    json_array_foreach(json_get(service, "Published"), i, v) {
        const char *first = json_string_value(json_array_get(json_get(v, "Addresses"), 0)) ?: "";
        json_array_append_new(all,
                              json_pack("{so ss}", "Address",
                                        json_sprintf("%s://%s", spec_text(v, "Protocol"), first),
                                        "Service", name));
    }
}

static void add_service(json_t *summary, const json_t *answer, const json_t *service)
{
    static const char *const has_log[] = {"crash-loop", "failed", "restarting", NULL};
    const json_t *counts = json_get(service, "ServiceStatus"), *health = json_get(counts, "Health");
    const char *full = spec_text(service, "Name"), *state = spec_text(health, "State"),
               *name =
                   after_prefix(after_prefix(full, spec_text(summary, "Stack")) ?: "", "_") ?: full;
    /* For Docker's clients, a version that came back by itself is a paused update. */
    const bool is_back =
        json_is_true(json_get(service, "IsReverted")) && strcmp(state, "update-paused") == 0;
    json_t *row = revision_of(answer, full), *left = json_object_get(json_get(row, "Others"), full),
           *commit = left ?: json_get(row, "Commit") ?: json_null();
    json_array_append_new(
        json_get(summary, "Services"),
        json_pack("{ss ss sI sI ss ss sO* sO}", "Name", name, "Mode", spec_text(service, "Mode"),
                  "Running", (json_int_t)spec_number(counts, "RunningTasks"), "Desired",
                  (json_int_t)spec_number(counts, "DesiredTasks"), "State",
                  is_back ? "healthy" : state, "Level", is_back ? "ok" : spec_text(health, "Level"),
                  "Revision", json_get(row, "Revision"), "Commit", commit));
    /* The head is about the newest revision, and about the commit that it has brought. */
    if (row != NULL &&
        spec_number(row, "Revision") + (left == NULL) > spec_number(summary, "Revision"))
        json_object_update_new(summary,
                               json_pack("{sO sO* sO* sO}", "Revision", json_get(row, "Revision"),
                                         "Who", json_get(row, "Who"), "DeployedAt",
                                         json_get(row, "CreatedAt"), "Commit", commit));
    if (!is_back && json_get(health, "Message") != NULL)
        add_problem(
            summary, full, json_sprintf("%s %s", name, spec_text(health, "Message")),
            json_sprintf(strv_has(has_log, state) ? "swarm logs %s" : "swarm service explain %s",
                         full));
    add_addresses(summary, name, service);
}

static void add_database(json_t *summary, const json_t *database)
{
    const json_int_t running = spec_number(database, "RunningTasks"),
                     desired = spec_number(database, "DesiredTasks");
    if (database != NULL && running < MAX(desired, 1))
        add_problem(summary, "database",
                    running == 0 ? json_string("The database is down")
                                 : json_sprintf("The database runs on only %lld of %lld servers",
                                                running, desired),
                    json_string("swarm doctor"));
}

static bool has_problem(const json_t *summary, const char *subject)
{
    size_t i;
    json_t *problem;
    json_array_foreach(json_get(summary, "Problems"), i, problem)
        if (spec_says(problem, "Subject", subject))
            return true;
    return false;
}

/* The stack's own incidents, and those of the hosts and the swarm, which it depends on. */
static void add_incidents(json_t *summary, const json_t *answer, const char *only)
{
    size_t i;
    json_t *open;
    json_array_foreach(json_get(answer, "Open"), i, open) {
        const char *subject = spec_text(open, "Subject"), *command = spec_text(open, "Command");
        const bool is_of_service = json_get(open, "ServiceID") != NULL;
        const bool is_ours = spec_says(open, "Stack", spec_text(summary, "Stack"))
                                 ? only == NULL || !is_of_service || strcmp(subject, only) == 0
                                 : json_get(open, "Stack") == NULL && !is_of_service;
        if (is_ours && !has_problem(summary, subject))
            add_problem(summary, subject,
                        json_sprintf("%s%s%s", subject, subject[0] != '\0' ? " " : "",
                                     spec_text(open, "Message")),
                        json_string(command[0] != '\0' ? command : "swarm report"));
    }
}

static void add_deploy(json_t *summary, json_t *deploy)
{
    const char *stack = spec_text(summary, "Stack"), *failed = spec_text(deploy, "FailedService");
    if (spec_says(deploy, "State", "rolling") || spec_says(deploy, "State", "going back"))
        json_object_set(summary, "InProgress", deploy);
    else if (spec_number(deploy, "ExitCode") != 0 && json_get(deploy, "Revision") != NULL &&
             !has_problem(summary, stack))
        add_problem(
            summary, stack,
            json_sprintf(
                "The %s of revision %lld %s%s", spec_text(deploy, "Action"),
                spec_number(deploy, "Revision"), failed[0] != '\0' ? "failed" : "did not finish",
                spec_says(deploy, "Running", "old") ? ", and the version before it runs" : ""),
            failed[0] != '\0' ? json_sprintf("swarm logs %s", failed)
                              : json_sprintf("swarm stack history %s", stack));
}

/* ---- the text ---- */

__attribute__((format(printf, 2, 3))) static void say(const struct app *a, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    CLEANUP(freep) char *text = xvasprintf(fmt, ap), *clean = app_escaped(text);
    va_end(ap);
    terminal_print_wrapped(a->out, "", "  ", clean);
}

/* "3 hours", by the manager's clock; the caller's. */
static char *distance_to(const json_t *summary, const char *key)
{
    int64_t then_ns = 0, now_ns = 0;
    (void)time_parse_rfc3339(spec_text(summary, key), &then_ns);
    (void)time_parse_rfc3339(spec_text(summary, "Now"), &now_ns);
    char *text = units_ago_text(llabs(now_ns - then_ns) / SECOND_NS);
    text[0] = (char)tolower((unsigned char)text[0]);
    return text;
}

static const char *dirt_of(const json_t *of)
{
    return json_is_true(spec_get(of, "Commit.Dirty")) ? "-dirty" : "";
}

static void print_head(const struct app *a, const json_t *summary)
{
    CLEANUP(freep)
    char *age = distance_to(summary, "DeployedAt"), *life = distance_to(summary, "ExpiresAt");
    say(a, "Stack %s on swarm %s%s%s", spec_text(summary, "Stack"), spec_text(summary, "Swarm"),
        json_get(summary, "ExpiresAt") != NULL ? ", expires in " : "",
        json_get(summary, "ExpiresAt") != NULL ? life : "");
    if (json_get(summary, "Revision") != NULL)
        say(a, "Revision %lld, deployed %s ago by %s", spec_number(summary, "Revision"), age,
            spec_text(summary, "Who"));
    if (spec_get(summary, "Commit.ID") != NULL)
        say(a, "Commit %.7s%s %s", spec_text(summary, "Commit.ID"), dirt_of(summary),
            spec_text(summary, "Commit.Subject"));
    if (json_get(summary, "InProgress") != NULL)
        say(a, "A %s by %s is %s", spec_text(summary, "InProgress.Action"),
            spec_text(summary, "InProgress.Who"), spec_text(summary, "InProgress.State"));
}

/* If not all fit, those that are unwell come first. */
static void print_services(const struct app *a, const json_t *services)
{
    CLEANUP(buf_done) struct buf text = {0};
    const size_t n = json_array_size(services);
    size_t n_shown = 0, i;
    json_t *s;
    buf_adds(&text, "SERVICE\tTASKS\tSTATE\tREVISION\tCOMMIT\n");
    for (int is_well = 0; is_well <= 1; is_well++) {
        json_array_foreach(services, i, s) {
            if ((n <= SERVICES_SHOWN || spec_says(s, "Level", "ok")) != is_well ||
                n_shown++ >= SERVICES_SHOWN)
                continue;
            CLEANUP(freep)
            char *name = app_escaped(spec_text(s, "Name")),
                 *id = app_escaped(spec_text(s, "Commit.ID")),
                 *revision = xasprintf("%lld", spec_number(s, "Revision")),
                 *tasks =
                     xasprintf("%lld/%lld", spec_number(s, "Running"), spec_number(s, "Desired"));
            buf_addf(&text, "%s\t%s\t%s\t%s\t%.7s%s\n", name,
                     ends_with(spec_text(s, "Mode"), "job") ? "job" : tasks, spec_text(s, "State"),
                     json_get(s, "Revision") != NULL ? revision : "changed by hand", id,
                     dirt_of(s));
        }
    }
    CLEANUP(freep) char *table = format_table(a, buf_str(&text));
    (void)fprintf(a->out, "\n%s", table);
}

static void print_summary(const struct app *a, const json_t *summary)
{
    const json_t *services = json_get(summary, "Services"),
                 *addresses = json_get(summary, "Addresses"),
                 *problems = json_get(summary, "Problems");
    const size_t n_addresses = json_array_size(addresses), n_problems = json_array_size(problems);
    print_head(a, summary);
    print_services(a, services);
    if (json_array_size(services) > SERVICES_SHOWN)
        say(a, "and %zu more: swarm stack services %s", json_array_size(services) - SERVICES_SHOWN,
            spec_text(summary, "Stack"));
    (void)fputc('\n', a->out);
    for (size_t i = 0; i < MIN(n_addresses, (size_t)ADDRESSES_SHOWN); i++)
        say(a, "%s is at %s", spec_text(json_array_get(addresses, i), "Service"),
            spec_text(json_array_get(addresses, i), "Address"));
    if (n_problems == 0)
        say(a, "Nothing is wrong.");
    for (size_t i = 0; i < MIN(n_problems, (size_t)PROBLEMS_SHOWN); i++)
        say(a, "Problem: %s. Next: %s", spec_text(json_array_get(problems, i), "Message"),
            spec_text(json_array_get(problems, i), "Command"));
    if (n_addresses > ADDRESSES_SHOWN || n_problems > PROBLEMS_SHOWN)
        say(a, "--json lists all %zu addresses and %zu problems.", n_addresses, n_problems);
}

int status_show(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(pipeline_done) struct pipeline p = {.a = a, .o = o, .is_project = true};
    CLEANUP(json_decrefp) json_t *answer = NULL;
    json_t *only = NULL, *service;
    const char *name;
    if (stack_project_name(a, o, &p.stack, e) < 0 ||
        app_getf(a, "/swarm.v1/stacks/%s?status=1", p.stack, &answer, e) < 0)
        return e->code;
    if (!json_is_object(answer))
        return err_set(
            e, ERR_UNIMPLEMENTED,
            "the swarm's leader has an older release, which has no status: use `%s stack "
            "services %s`, or run `%s upgrade`",
            a->prog, p.stack, a->prog);
    p.services = stack_by_name(&(struct stack_kind){.name = "Name"}, json_get(answer, "Services"));
    if (json_object_size(p.services) == 0)
        return status_not_deployed(a, p.stack, e);
    if (o->n_args > 0 && stack_find_service(&p, p.services, o->args[0], &only, e) < 0)
        return e->code;
    CLEANUP(json_decrefp)
    json_t *list = json_pack("[{ss sO* sO* sO* s[] s[] s[]}]", "Stack", p.stack, "Swarm",
                             json_get(answer, "Swarm"), "Now", json_get(answer, "Now"), "ExpiresAt",
                             json_get(answer, "ExpiresAt"), "Services", "Addresses", "Problems");
    json_t *summary = json_array_get(list, 0);
    add_database(summary, json_get(answer, "Database"));
    json_object_foreach(p.services, name, service)
        if (only == NULL || service == only)
            add_service(summary, answer, service);
    add_incidents(summary, answer, only != NULL ? spec_text(only, "Name") : NULL);
    add_deploy(summary, json_get(answer, "Deploy"));
    if (format_is_set(o))
        return format_objects(a, o, list, e);
    print_summary(a, summary);
    return 0;
}
