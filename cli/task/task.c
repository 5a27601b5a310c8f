/* task.c - the noun `task`. */
#include "cli/base/app.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/task/task_list.h"
#include "common/mem.h"

static int task_ls(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *filters = json_object();
    int rv = filters_from_opts(filters, o, "filter", e);
    return rv < 0 ? rv : task_list_print(a, o, filters, e);
}

static int task_inspect(struct app *a, const struct opts *o, struct err *e)
{
    return format_inspect(a, o, "/tasks/%s", e);
}

static const struct flag *const ls_flags[] = {task_list_flags, format_flags, NULL};
static const struct flag *const inspect_flags[] = {format_object_flags, NULL};

const struct command task_commands[] = {
    {"task", "ls", "", 0, 0, false, ls_flags, task_ls, "List tasks"},
    {"task", "inspect", "TASK [TASK...]", 1, ARGS_ANY, false, inspect_flags, task_inspect,
     "Show the details of tasks"},
    {0},
};
