/* audit.c - the command `audit`: who has changed what through the node that is asked. */
#include "cli/base/app.h"
#include "cli/base/command.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/spec/spec.h"
#include "common/mem.h"
#include "common/text/units.h"

static const struct column columns[] = {{"Time", "TIME", true},
                                        {"Who", "WHO", true},
                                        {"Role", "ROLE", true},
                                        {"From", "FROM", true},
                                        {"Action", "ACTION", true},
                                        {"Object", "OBJECT", true},
                                        {"Result", "RESULT", true},
                                        {"Detail", "DETAIL", true},
                                        {"ID", "ID", false},
                                        {"Status", "STATUS", false},
                                        {"Repeated", "REPEATED", false},
                                        {0}};

static json_t *row_of(const json_t *entry, bool is_for_people)
{
    json_t *row = json_object();
    for (const struct column *c = columns; c->field != NULL; c++)
        row_set(row, c->field, spec_text(entry, c->field));
    CLEANUP(freep)
    char *status = xasprintf("%d", (int)json_integer_value(spec_get(entry, "Status")));
    CLEANUP(freep) char *second = xasprintf("%.19sZ", spec_text(entry, "Time"));
    row_set(row, "Status", status);
    bool is_repeat = json_is_true(spec_get(entry, "Repeated"));
    CLEANUP(freep) char *result = xasprintf("%s (repeat)", spec_text(entry, "Result"));
    row_set(row, "Repeated", is_repeat ? "true" : "false");
    if (is_for_people && is_repeat)
        row_set(row, "Result", result);
    if (is_for_people)
        row_set(row, "Time", second);
    if (is_for_people && spec_text(entry, "Object")[0] == '\0')
        row_set(row, "Object", spec_text(entry, "ID"));
    return row;
}

static int add_moment(struct query *q, const struct opts *o, const char *flag, struct err *e)
{
    CLEANUP(freep) char *moment = NULL;
    if (!opts_is_set(o, flag))
        return 0;
    if (units_parse_moment(opts_text(o, flag), app_now_ns(), &moment, e) < 0)
        return err_wrap(e, "--%s", flag);
    query_add(q, flag, moment);
    return 0;
}

static int audit(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *entries = NULL;
    CLEANUP(json_decrefp) json_t *rows = json_array();
    struct query q;
    size_t i;
    json_t *entry;
    query_init(&q, "/swarm.v1/audit", NULL);
    query_add(&q, "tail", opts_text(o, "tail"));
    if (add_moment(&q, o, "since", e) < 0 || add_moment(&q, o, "until", e) < 0) {
        query_done(&q);
        return e->code;
    }
    if (app_get_list(a, &q, o, &entries, e) < 0)
        return e->code;
    json_array_foreach(entries, i, entry)
        json_array_append_new(rows, row_of(entry, !format_is_set(o)));
    return format_rows(a, o, false, columns, rows, e);
}

static const struct flag own[] = {
    {"filter", 'f', FLAG_LIST, "filter",
     "Filter by who=, role=, result=ok|refused|failed|unknown, or a prefix of action=, object= or "
     "from=",
     NULL},
    {"since", 0, FLAG_TEXT, "string", "Show entries since a timestamp or a relative time (42m)",
     NULL},
    {"until", 0, FLAG_TEXT, "string", "Show entries until a timestamp or a relative time", NULL},
    {"tail", 'n', FLAG_TEXT, "number",
     "Number of newest entries to show (default 100, at most 10000)", "100"},
    {0},
};
static const struct flag *const flags[] = {own, format_flags, NULL};

const struct command audit_commands[] = {
    {"", "audit", "", 0, 0, false, flags, audit,
     "Show this node's audit log of changes and denied requests"},
    {0},
};
