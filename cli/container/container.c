/* container.c - the noun `container`: what runs on this node. */
#include <string.h>

#include "cli/base/app.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/container/exec.h"
#include "cli/logs/logs.h"
#include "cli/spec/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

#define ID_SHOWN      12
#define COMMAND_SHOWN 20
#define NS_PER_S      INT64_C(1000000000)

static const struct column columns[] = {
    {"ID", "CONTAINER ID", true},
    {"Image", "IMAGE", true},
    {"Command", "COMMAND", true},
    {"CreatedSince", "CREATED", true},
    {"Status", "STATUS", true},
    {"Ports", "PORTS", true},
    {"Names", "NAMES", true},
    {"State", "STATE", false},
    {"Labels", "LABELS", false},
    {"Size", "SIZE", false},
    {0},
};

static char *ports_text(const json_t *container)
{
    struct buf b = {0};
    size_t i;
    json_t *p;
    json_array_foreach(json_get(container, "Ports"), i, p) {
        long long published = json_integer_value(json_get(p, "PublicPort"));
        long long target = json_integer_value(json_get(p, "PrivatePort"));
        buf_adds(&b, i > 0 ? ", " : "");
        if (published != 0)
            buf_addf(&b, "%s:%lld->", spec_text(p, "IP"), published);
        buf_addf(&b, "%lld/%s", target, spec_text(p, "Type"));
    }
    return buf_steal_str(&b);
}

static char *names_text(const json_t *container)
{
    struct buf b = {0};
    size_t i;
    json_t *name;
    json_array_foreach(json_get(container, "Names"), i, name) {
        const char *s = json_is_string(name) ? json_string_value(name) : "?";
        buf_addf(&b, "%s%s", i > 0 ? "," : "", s + (s[0] == '/'));
    }
    return buf_steal_str(&b);
}

/* What it has written, and that with its image. */
static char *size_text(const json_t *container)
{
    int64_t all = json_integer_value(json_get(container, "SizeRootFs"));
    CLEANUP(freep) char *own = units_size_text(json_integer_value(json_get(container, "SizeRw")));
    CLEANUP(freep) char *whole = units_size_text(all);
    return all > 0 ? xasprintf("%s (virtual %s)", own, whole) : STEAL(own);
}

static json_t *container_row(const struct opts *o, const json_t *c)
{
    json_t *row = json_object();
    bool cut = !opts_switch(o, "no-trunc");
    const char *full_command = spec_text(c, "Command");
    bool long_command = cut && strlen(full_command) > COMMAND_SHOWN;
    int64_t age_s = app_now_ns() / NS_PER_S - json_integer_value(json_get(c, "Created"));
    CLEANUP(freep) char *id = xasprintf("%.*s", cut ? ID_SHOWN : 64, spec_text(c, "Id"));
    CLEANUP(freep)
    char *command = long_command ? xasprintf("\"%.*s…\"", COMMAND_SHOWN - 1, full_command)
                                 : xasprintf("\"%s\"", full_command);
    CLEANUP(freep) char *ago = units_ago_text(age_s);
    CLEANUP(freep) char *created = xasprintf("%s ago", ago);
    CLEANUP(freep) char *ports = ports_text(c);
    CLEANUP(freep) char *names = names_text(c);
    CLEANUP(freep) char *labels = format_pairs(json_get(c, "Labels"));
    CLEANUP(freep) char *image = xstrdup(spec_text(c, "Image"));
    if (cut)
        image[strcspn(image, "@")] = '\0'; /* the digest that `service create` wrote behind it */
    row_set(row, "ID", id);
    row_set(row, "Image", image);
    row_set(row, "Command", command);
    row_set(row, "CreatedSince", created);
    row_set(row, "Status", spec_text(c, "Status"));
    row_set(row, "State", spec_text(c, "State"));
    row_set(row, "Ports", ports);
    row_set(row, "Names", names);
    row_set(row, "Labels", labels);
    CLEANUP(freep) char *size = size_text(c);
    row_set(row, "Size", size);
    return row;
}

static int container_ls(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *containers = NULL, *rows = json_array();
    struct query q;
    int64_t last = -1;
    const char *last_text = opts_switch(o, "latest") ? "1" : opts_text(o, "last");
    if (last_text != NULL && units_parse_int(last_text, -1, INT32_MAX, &last, e) < 0)
        return err_wrap(e, "--last");
    query_init(&q, "/containers/json", NULL);
    if (opts_switch(o, "all"))
        query_add(&q, "all", "1");
    if (last > 0)
        query_add(&q, "limit", last_text);
    const char *format = opts_text(o, "format");
    if (opts_switch(o, "size") || (format != NULL && strstr(format, ".Size") != NULL))
        query_add(&q, "size", "1");
    int rv = app_get_list(a, &q, o, &containers, e);
    if (rv < 0)
        return rv;
    size_t i;
    json_t *c;
    json_array_foreach(containers, i, c)
        json_array_append_new(rows, container_row(o, c));
    struct column shown[ARRAY_SIZE(columns)];
    memcpy(shown, columns, sizeof(shown));
    for (struct column *k = shown; k->field != NULL; k++)
        k->shown |= strcmp(k->field, "Size") == 0 && opts_switch(o, "size");
    return format_rows(a, o, opts_switch(o, "quiet"), shown, rows, e);
}

static int container_inspect(struct app *a, const struct opts *o, struct err *e)
{
    return format_inspect(a, o, "/containers/%s/json", e);
}

static const struct flag ls_own[] = {
    {"all", 'a', FLAG_SWITCH, NULL, "Include stopped containers", NULL},
    {"filter", 'f', FLAG_LIST, "filter", "Filter the output: KEY=VALUE", NULL},
    {"last", 'n', FLAG_TEXT, "int", "Show the n most recently created containers", NULL},
    {"latest", 'l', FLAG_SWITCH, NULL, "Show the most recently created container", NULL},
    {"no-trunc", 0, FLAG_SWITCH, NULL, "Do not truncate the output", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only display IDs", NULL},
    {"size", 's', FLAG_SWITCH, NULL,
     "Show the size of each writable layer, and the total with the image", NULL},
    {0},
};
static const struct flag *const ls_flags[] = {ls_own, format_flags, NULL};
static const struct flag *const inspect_flags[] = {format_object_flags, NULL};
static const struct flag *const logs_flags[] = {logs_shared_flags, logs_container_flags, NULL};

static const struct flag *const exec_flags_all[] = {exec_flags, NULL};

const struct command container_commands[] = {
    /* clang-format off */
    {"container", "ls", "", 0, 0, false, ls_flags, container_ls, "List containers on this node"},
    {"container", "inspect", "CONTAINER [CONTAINER...]", 1, ARGS_ANY, false, inspect_flags, container_inspect, "Show the details of containers"},
    {"container", "logs", "CONTAINER", 1, 1, false, logs_flags, logs_container, "Show the logs of a container"},
    {"container", "exec", "CONTAINER|SERVICE|TASK COMMAND [ARG...]", 2, ARGS_ANY, true, exec_flags_all, exec_container, "Run a command in a container on this node"},
    {0},
    /* clang-format on */
};
