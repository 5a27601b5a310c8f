/* stack.c - the noun `stack`: config, ls, ps, services, rm, and the table of its verbs. */
#include "cli/stack.h"

#include <fcntl.h>
#include <libgen.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "cli/app.h"
#include "cli/client.h"
#include "cli/command.h"
#include "cli/compose/compose.h"
#include "cli/compose/wanted.h"
#include "cli/format.h"
#include "cli/query.h"
#include "cli/service.h"
#include "cli/spec.h"
#include "cli/task_list.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/units.h"

#define POLL_MS 200

const struct stack_kind stack_services = {"service", "/services", "ID", "Spec.Name"},
                        stack_networks = {"network", "/networks", "Id", "Name"},
                        stack_secrets = {"secret", "/secrets", "ID", "Spec.Name"},
                        stack_configs = {"config", "/configs", "ID", "Spec.Name"};

/* `stack` NULL: of any stack. */
static void filter_stack(json_t *filters, const char *stack)
{
    CLEANUP(freep)
    char *label = stack != NULL ? xasprintf("%s=%s", STACK_LABEL, stack) : xstrdup(STACK_LABEL);
    filters_add(filters, "label", label);
}

static int list_of(struct app *a, const char *stack, const char *list, json_t **ret, struct err *e)
{
    CLEANUP(json_decrefp) json_t *filters = json_object();
    CLEANUP(query_done) struct query q;
    if (stack != NULL && stack[0] == '\0') /* to dockerd, "label=" is any stack's */
        return err_set(e, ERR_INVALID, "the name of the stack is empty");
    filter_stack(filters, stack);
    query_init(&q, list, NULL);
    query_filters_json(&q, filters);
    return app_get(a, query_path(&q), ret, e);
}

int stack_objects(struct app *a, const char *stack, const struct stack_kind *kind, json_t **ret,
                  struct err *e)
{
    CLEANUP(json_decrefp) json_t *found = NULL, *named = json_array();
    size_t i;
    json_t *v;
    if (list_of(a, stack, kind->list, &found, e) < 0)
        return e->code;
    json_array_foreach(found, i, v)
        json_array_append_new(named,
                              json_pack("{ss sO}", "name", spec_text(v, kind->name), "object", v));
    compose_sort(named, "name");
    *ret = json_object();
    json_array_foreach(named, i, v)
        json_object_set(*ret, spec_text(v, "name"), json_get(v, "object"));
    return 0;
}

void stack_say(struct app *a, const char *doing, const struct stack_kind *kind, const char *name)
{
    CLEANUP(freep) char *clean = app_escaped(name);
    (void)fprintf(a->out, "%s %s %s\n", doing, kind->word, clean);
    (void)fflush(a->out);
}

int stack_remove(struct app *a, const struct stack_kind *kind, const json_t *object, struct err *e)
{
    CLEANUP(freep) char *fmt = xasprintf("%s/%%s", kind->list);
    CLEANUP(query_done) struct query q;
    query_init(&q, fmt, spec_text(object, kind->id));
    stack_say(a, "Removing", kind, spec_text(object, kind->name));
    int rv = client_json(a->client, "DELETE", query_path(&q), NULL, NULL, e);
    if (rv < 0 && rv != ERR_NOT_FOUND)
        return err_wrap(e, "remove %s %s", kind->word, spec_text(object, kind->name));
    return 0;
}

bool stack_waits(const struct opts *o)
{
    return opts_is_set(o, "detach") ? !opts_switch(o, "detach") : opts_is_set(o, "timeout");
}

/* ---- files, and config ---- */

/* That of the first file. By $PWD where that is true, as docker: the way through a symbolic link
 * may be the one that the nodes have. */
static char *directory_of(const char *file)
{
    CLEANUP(freep) char *copy = xstrdup(file), *here = get_current_dir_name();
    const char *dir = dirname(copy);
    if (dir[0] == '/' || here == NULL)
        return xstrdup(dir);
    return strcmp(dir, ".") == 0 ? STEAL(here) : xasprintf("%s/%s", here, dir);
}

static int add_file(struct compose *c, const char *file, struct err *e)
{
    CLEANUP(buf_wipe) struct buf text = {0};
    bool piped = strcmp(file, "-") == 0;
    int rv = piped ? fs_read_fd(STDIN_FILENO, COMPOSE_FILE_BYTES_MAX, &text, e)
                   : fs_read_file(AT_FDCWD, file, COMPOSE_FILE_BYTES_MAX, &text, e);
    if (rv < 0)
        return err_wrap(e, "--compose-file");
    return compose_add(c, piped ? "stdin" : file, buf_str(&text), text.len, e);
}

int stack_read_files(struct app *a, const struct opts *o, struct compose *c, struct err *e)
{
    CLEANUP(json_decrefp) json_t *files = json_array();
    size_t i = 0;
    json_t *v;
    for (const char *given; (given = opts_next(o, "compose-file", &i)) != NULL;) {
        CLEANUP(freep) char *copy = xstrdup(given);
        for (char *rest = copy; rest != NULL;) /* -c a.yml,b.yml */
            json_array_append_new(files, json_string(strsep(&rest, ",")));
    }
    const char *first = json_string_value(json_array_get(files, 0));
    CLEANUP(freep) char *dir = directory_of(first != NULL ? first : "-");
    compose_init(c, dir, environ);
    c->keep_variables =
        opts_has_flag(o, "skip-interpolation") && opts_switch(o, "skip-interpolation");
    if (first == NULL)
        return err_set(e, ERR_INVALID, "no compose file: name one with -c FILE, or -c - for stdin");
    if (dir[0] != '/')
        return err_set(e, ERR_IO, "the working directory is gone: change to another");

    int rv = opts_switch(o, "no-dotenv") ? 0 : compose_read_dotenv(c, e);
    for (i = 0; rv == 0 && i < json_array_size(files); i++)
        rv = add_file(c, json_string_value(json_array_get(files, i)), e);
    json_array_foreach(c->notes, i, v) {
        app_print_escaped(a->err, json_string_value(v));
        (void)fputc('\n', a->err);
    }
    return rv;
}

static int stack_config(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(compose_done) struct compose c;
    CLEANUP(buf_done) struct buf out = {0};
    if (stack_read_files(a, o, &c, e) < 0)
        return e->code;
    compose_write(&c, &out);
    (void)fputs(buf_str(&out), a->out);
    return 0;
}

/* ---- ls, ps, services ---- */

static int stack_ls(struct app *a, const struct opts *o, struct err *e)
{
    static const struct column columns[] = {
        {"Name", "NAME", true}, {"Services", "SERVICES", true}, {0}};
    CLEANUP(json_decrefp) json_t *services = NULL, *counts = json_object(), *rows = json_array();
    size_t i;
    const char *name;
    json_t *v;
    if (list_of(a, NULL, "/services", &services, e) < 0)
        return e->code;
    json_array_foreach(services, i, v) {
        name = json_string_value(json_object_get(spec_get(v, "Spec.Labels"), STACK_LABEL));
        if (name != NULL)
            json_object_set_new(
                counts, name, json_integer(json_integer_value(json_object_get(counts, name)) + 1));
    }
    json_object_foreach(counts, name, v)
        json_array_append_new(rows, json_pack("{ss so}", "Name", name, "Services",
                                              json_sprintf("%lld", json_integer_value(v))));
    compose_sort(rows, "Name");
    return format_rows(a, o, false, columns, rows, e);
}

static int nothing_found(const char *stack, struct err *e)
{
    return err_set(e, ERR_NOT_FOUND, "nothing found in stack: %s", stack);
}

static int stack_ps(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *filters = json_object(), *services = NULL;
    if (filters_from_opts(filters, o, "filter", e) < 0 ||
        list_of(a, o->args[0], "/services", &services, e) < 0)
        return e->code;
    if (json_array_size(services) == 0)
        return nothing_found(o->args[0], e);
    filter_stack(filters, o->args[0]);
    return task_list_print(a, o, filters, e);
}

static int stack_list_services(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *filters = json_object(), *services = NULL;
    CLEANUP(query_done) struct query q;
    query_init(&q, "/services", NULL);
    filter_stack(filters, o->args[0]);
    if (filters_from_opts(filters, o, "filter", e) < 0)
        return e->code;
    query_filters_json(&q, filters);
    query_add(&q, "status", "true");
    if (app_get(a, query_path(&q), &services, e) < 0)
        return e->code;
    if (json_array_size(services) > 0 || opts_switch(o, "quiet"))
        return service_print_list(a, o, services, e);
    (void)nothing_found(o->args[0], e);
    app_report(a, e); /* and no failure, to docker */
    return 0;
}

/* ---- rm ---- */

static bool any_task_lives(const json_t *tasks)
{
    static const char *const ends[] = {"complete", "shutdown", "failed", "rejected", "orphaned"};
    size_t i, n_ended = 0;
    json_t *task;
    json_array_foreach(tasks, i, task)
        for (size_t k = 0; k < ARRAY_SIZE(ends); k++)
            n_ended += strcmp(spec_text(task, "Status.State"), ends[k]) == 0;
    return n_ended < json_array_size(tasks);
}

static int await_tasks_ended(struct app *a, const struct opts *o, const char *stack, struct err *e)
{
    int64_t timeout_ns = INT64_MAX, began_ns = app_now_ns();
    if (opts_is_set(o, "timeout") &&
        units_parse_duration(opts_text(o, "timeout"), &timeout_ns, e) < 0)
        return e->code;
    for (;;) {
        CLEANUP(json_decrefp) json_t *tasks = NULL;
        if (list_of(a, stack, "/tasks", &tasks, e) < 0)
            return e->code;
        if (!any_task_lives(tasks))
            return 0;
        if (app_now_ns() - began_ns > timeout_ns)
            return err_set(e, ERR_TIMEOUT,
                           "stack %s is removed, but some of its tasks have not ended in the time "
                           "that --timeout gave",
                           stack);
        (void)poll(NULL, 0, POLL_MS);
    }
}

/* What cannot be removed is reported, and does not keep the rest. */
static int rm_one(struct app *a, const struct opts *o, const char *stack, struct err *e)
{
    static const struct stack_kind *const in_order[] = {&stack_services, &stack_secrets,
                                                        &stack_configs, &stack_networks};
    size_t n_found = 0, n_left = 0;
    for (size_t i = 0; i < ARRAY_SIZE(in_order); i++) {
        CLEANUP(json_decrefp) json_t *objects = NULL;
        const char *name;
        json_t *object;
        if (stack_objects(a, stack, in_order[i], &objects, e) < 0)
            return e->code;
        n_found += json_object_size(objects);
        json_object_foreach(objects, name, object) {
            if (stack_remove(a, in_order[i], object, e) < 0) {
                app_report(a, e);
                n_left++;
            }
        }
    }
    if (n_left > 0)
        return err_set(e, ERR_UNKNOWN, "stack %s: %zu of its %zu parts are not removed", stack,
                       n_left, n_found);
    if (n_found == 0) {
        (void)nothing_found(stack, e);
        app_report(a, e); /* and no failure: what was asked for is so */
    }
    return stack_waits(o) ? await_tasks_ended(a, o, stack, e) : 0;
}

static int stack_rm(struct app *a, const struct opts *o, struct err *e)
{
    return service_wait_check(o, e) < 0 ? e->code : app_for_each_arg(a, o, rm_one);
}

/* ---- the table ---- */

/* clang-format off */
static const struct flag file_flags[] = {
    {"compose-file", 'c', FLAG_LIST, "file", "A compose file, or - for stdin; later ones are laid over earlier ones", NULL},
    {"no-dotenv", 0, FLAG_SWITCH, NULL, "Take no variables from the .env beside the first file", NULL},
    {0},
};
static const struct flag config_own[] = {
    {"skip-interpolation", 0, FLAG_SWITCH, NULL, "Leave variables and env_file as they are written", NULL},
    {0},
};
static const struct flag deploy_own[] = {
    {"detach", 'd', FLAG_SWITCH, NULL, "The default; --detach=false waits until the services have converged", NULL},
    {"prune", 0, FLAG_SWITCH, NULL, "Remove the stack's services that the files no longer have", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "No progress output", NULL},
    {"resolve-image", 0, FLAG_TEXT, "string", "When the registry is asked for digests: always (default), changed, never", "always"},
    {"timeout", 0, FLAG_TEXT, "duration", "Wait, at most so long for each service (exit code 9)", NULL},
    {"with-registry-auth", 0, FLAG_SWITCH, NULL, "Send your registry login to the nodes", NULL},
    {0},
};
static const struct flag rm_own[] = {
    {"detach", 'd', FLAG_SWITCH, NULL, "The default; --detach=false waits until the tasks have ended", NULL},
    {"timeout", 0, FLAG_TEXT, "duration", "Wait, at most so long (exit code 9)", NULL},
    {0},
};
static const struct flag services_own[] = {
    {"filter", 'f', FLAG_LIST, "filter", "Only those that match: id=, label=, mode=, name=", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only ids", NULL},
    {0},
};
static const struct flag *const config_flags[] = {file_flags, config_own, NULL};
static const struct flag *const deploy_flags[] = {file_flags, deploy_own, NULL};
static const struct flag *const ls_flags[] = {format_flags, NULL};
static const struct flag *const ps_flags[] = {task_list_flags, format_flags, NULL};
static const struct flag *const rm_flags[] = {rm_own, NULL};
static const struct flag *const services_flags[] = {services_own, format_flags, NULL};

const struct command stack_commands[] = {
    {"stack", "config", "", 0, 0, false, config_flags, stack_config, "Show compose files as they are understood: merged, variables filled in"},
    {"stack", "deploy", "[STACK]", 0, 1, false, deploy_flags, stack_deploy, "Make or update a stack from compose files; without STACK, their name: counts"},
    {"stack", "ls", "", 0, 0, false, ls_flags, stack_ls, "List stacks"},
    {"stack", "ps", "STACK", 1, 1, false, ps_flags, stack_ps, "List the tasks of a stack"},
    {"stack", "rm", "STACK [STACK...]", 1, ARGS_ANY, false, rm_flags, stack_rm, "Remove stacks; their volumes stay"},
    {"stack", "services", "STACK", 1, 1, false, services_flags, stack_list_services, "List the services of a stack"},
    {0},
};
/* clang-format on */
