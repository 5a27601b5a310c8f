/* service_explain.c - service explain: why tasks wait, and what each node says of one more. */
#include <ctype.h>
#include <string.h>

#include "cli/app.h"
#include "cli/format.h"
#include "cli/opt.h"
#include "cli/service.h"
#include "cli/spec.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/units.h"

static const struct column columns[] = {
    {"Node", "NODE", true},
    {"ID", "ID", false},
    {"Tasks", "TASKS", true},
    {"AllTasks", "OF ALL", true},
    {"FreeCPUs", "FREE CPUS", true},
    {"FreeMemory", "FREE MEMORY", true},
    {"OneMore", "ONE MORE TASK", true},
    {"RefusedBy", "REFUSED BY", false},
    {0},
};

static long long number_at(const json_t *object, const char *key)
{
    return (long long)json_integer_value(json_get(object, key));
}

/* "no: needs 2.00 CPUs, 0.50 are free" */
static char *one_more(const json_t *node)
{
    const char *figures = spec_text(node, "Figures");
    if (spec_text(node, "RefusedBy")[0] != '\0')
        return xasprintf("no: %s", figures[0] != '\0' ? figures : spec_text(node, "RefusedBy"));
    if (json_is_true(json_get(node, "Fails")))
        return xstrdup("as a last resort: it failed there again and again");
    return xstrdup(json_is_true(json_get(node, "IsNext")) ? "yes, the next one" : "yes");
}

static json_t *node_row(const json_t *node)
{
    json_t *row = json_object();
    long long memory = number_at(node, "FreeMemoryBytes");
    const char *name = spec_text(node, "Hostname");
    CLEANUP(freep) char *tasks = xasprintf("%lld", number_at(node, "Tasks"));
    CLEANUP(freep) char *all = xasprintf("%lld", number_at(node, "AllTasks"));
    CLEANUP(freep)
    char *cpus = xasprintf("%.2f", (double)number_at(node, "FreeNanoCPUs") / 1e9);
    CLEANUP(freep) char *free_memory = units_memory_text(memory > 0 ? memory : 0);
    CLEANUP(freep) char *more = one_more(node);
    row_set(row, "Node", name[0] != '\0' ? name : spec_text(node, "ID"));
    row_set(row, "ID", spec_text(node, "ID"));
    row_set(row, "Tasks", tasks);
    row_set(row, "AllTasks", all);
    row_set(row, "FreeCPUs", cpus);
    row_set(row, "FreeMemory", free_memory);
    row_set(row, "OneMore", more);
    row_set(row, "RefusedBy", spec_text(node, "RefusedBy"));
    return row;
}

/* "  web.3 is pending for 2 minutes: no suitable node (...)" */
static void print_waiting(struct app *a, const char *service, const json_t *task)
{
    int64_t since_ns;
    long long slot = number_at(task, "Slot");
    CLEANUP(freep)
    char *name = slot != 0 ? xasprintf("%s.%lld", service, slot)
                           : xasprintf("%s.%s", service, spec_text(task, "NodeID"));
    CLEANUP(freep) char *ago = NULL;
    if (time_parse_rfc3339(spec_text(task, "Since"), &since_ns))
        ago = units_ago_text((app_now_ns() - since_ns) / 1000000000);
    if (ago != NULL)
        ago[0] = (char)tolower((unsigned char)ago[0]);
    CLEANUP(freep)
    char *line = xasprintf("  %s is %s for %s: %s\n", name, spec_text(task, "State"),
                           ago != NULL ? ago : "some time", spec_text(task, "Why"));
    app_print_escaped(a->out, line);
}

static void print_story(struct app *a, const json_t *answer)
{
    size_t i;
    json_t *task;
    long long wanted = number_at(answer, "Wanted"), running = number_at(answer, "Running");
    const char *name = spec_text(answer, "Name");
    const json_t *waiting = json_get(answer, "Waiting");
    long long more = wanted - running - (long long)json_array_size(waiting);
    (void)fprintf(a->out, "%s: %lld of %lld tasks run\n", name, running, wanted);
    json_array_foreach((json_t *)waiting, i, task)
        print_waiting(a, name, task);
    if (more > 0)
        (void)fprintf(a->out, "  and %lld more\n", more);
    (void)fputc('\n', a->out);
}

int service_explain(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *answer = NULL, *rows = json_array();
    size_t i;
    json_t *node;
    int rv = app_getf(a, "/swarm.v1/services/%s/explain", o->args[0], &answer, e);
    if (rv < 0)
        return rv;
    if (opts_switch(o, "json")) { /* whole, for programs */
        CLEANUP(json_decrefp) json_t *one = json_pack("[O]", answer);
        return format_objects(a, o, one, e);
    }
    if (!opts_is_set(o, "format"))
        print_story(a, answer);
    json_array_foreach(json_get(answer, "Nodes"), i, node)
        json_array_append_new(rows, node_row(node));
    return format_rows(a, o, false, columns, rows, e);
}
