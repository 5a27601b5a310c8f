/* container.c - the noun `container`: what runs on this node. */
#include <string.h>

#include "cli/base/app.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/container/container_row.h"
#include "cli/container/exec.h"
#include "cli/container/joined.h"
#include "cli/container/port_forward.h"
#include "cli/logs/logs.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

static const struct column columns[] = {
    {"ID", "CONTAINER ID", true},       {"Image", "IMAGE", true},
    {"Command", "COMMAND", true},       {"CreatedSince", "CREATED", true},
    {"Status", "STATUS", true},         {"Ports", "PORTS", true},
    {"Names", "NAMES", true},           {"State", "STATE", false},
    {"Labels", "LABELS", false},        {"Size", "SIZE", false},
    {"CreatedAt", "CREATED AT", false}, {"RunningFor", "CREATED", false},
    {"Mounts", "MOUNTS", false},        {"LocalVolumes", "LOCAL VOLUMES", false},
    {"Networks", "NETWORKS", false},    {0},
};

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
        json_array_append_new(rows, container_row(c, row_detail_of(o)));
    struct column shown[ARRAY_SIZE(columns)];
    memcpy(shown, columns, sizeof(shown));
    for (struct column *k = shown; k->field != NULL; k++)
        k->shown |= strcmp(k->field, "Size") == 0 && opts_switch(o, "size");
    return format_rows(a, o, opts_switch(o, "quiet"), shown, rows, e);
}

static int container_inspect(struct app *a, const struct opts *o, struct err *e)
{
    return format_inspect(
        a, o, opts_switch(o, "size") ? "/containers/%s/json?size=1" : "/containers/%s/json", e);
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
static const struct flag inspect_own[] = {
    {"size", 's', FLAG_SWITCH, NULL, "Include the size of the container's files", NULL},
    {0},
};
static const struct flag *const ls_flags[] = {ls_own, format_flags, NULL};
static const struct flag *const inspect_flags[] = {inspect_own, format_object_flags, NULL};
static const struct flag *const logs_flags[] = {logs_shared_flags, logs_service_flags, NULL};

static const struct flag *const exec_flags_all[] = {exec_flags, joined_flags, NULL};
static const struct flag *const port_forward_flags_all[] = {port_forward_flags, NULL};

const struct command container_commands[] = {
    /* clang-format off */
    {"container", "ls", "", 0, 0, false, ls_flags, container_ls, "List containers on this node"},
    {"container", "inspect", "CONTAINER [CONTAINER...]", 1, ARGS_ANY, false, inspect_flags, container_inspect, "Show the details of containers"},
    {"container", "logs", "CONTAINER|SERVICE|TASK", 1, 1, false, logs_flags, logs_container, "Show the logs of a container, a service, or a task on any node"},
    {"container", "exec", "CONTAINER|SERVICE|TASK COMMAND [ARG...]", 2, ARGS_ANY, true, exec_flags_all, exec_container, "Run a command in a container, or in a service's task on any node"},
    {"", "port-forward", "SERVICE|TASK [LOCAL:]PORT [[LOCAL:]PORT...]", 2, ARGS_ANY, false, port_forward_flags_all, port_forward, "Reach a TCP port of a task on any node through a local port"},
    {0},
    /* clang-format on */
};
