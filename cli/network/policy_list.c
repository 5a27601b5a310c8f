/* policy_list.c - network policy: who may call which service, and who was refused. */
#include <string.h>

#include "cli/base/app.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/base/row.h"
#include "cli/flags/opt.h"
#include "cli/network/network.h"
#include "cli/spec/edit/spec.h"
#include "common/json.h"
#include "common/mem.h"

const struct flag network_policy_flags[] = {
    {"refused", 0, FLAG_SWITCH, NULL, "List the refused connections by caller and port", NULL},
    {"service", 0, FLAG_TEXT, "service", "Only this service", NULL},
    {"stack", 0, FLAG_TEXT, "stack", "Only the services of this stack", NULL},
    {0},
};

static const struct column rule_columns[] = {
    {"Service", "SERVICE", true},
    {"Ports", "PORTS", true},
    {"From", "ALLOWED FROM", true},
    {"Refused", "REFUSED", true},
    {0},
};

static const struct column refused_columns[] = {
    {"Service", "SERVICE", true},
    {"Port", "PORT", true},
    {"Caller", "CALLER", true},
    {"Network", "NETWORK", true},
    {"Count", "REFUSED", true},
    {"LastAt", "LAST", true},
    {0},
};

static void set_count(json_t *row, const char *field, const json_t *count)
{
    row_setf(row, field, "%" JSON_INTEGER_FORMAT, json_integer_value(count));
}

static const char *or_dash(const char *text)
{
    return text[0] != '\0' ? text : "-";
}

/* As a label would name it. */
static void add_caller(struct buf *out, const char *kind, const char *name)
{
    if (name[0] == '\0')
        buf_adds(out, kind);
    else if (strcmp(kind, "service") == 0 || strcmp(kind, "address") == 0)
        buf_adds(out, name);
    else
        buf_addf(out, "%s:%s", kind, name);
}

static json_t *add_row(json_t *rows, const json_t *service)
{
    json_t *row = json_object();
    row_set(row, "Service", spec_text(service, "Name"));
    json_array_append_new(rows, row);
    return row;
}

static void add_rule(json_t *row, const json_t *rule)
{
    CLEANUP(buf_done) struct buf from = {0};
    size_t i;
    json_t *caller;
    json_array_foreach(json_get(rule, "From"), i, caller) {
        buf_adds(&from, i > 0 ? ", " : "");
        add_caller(&from, spec_text(caller, "Kind"), spec_text(caller, "Name"));
        buf_adds(&from, json_is_true(json_get(caller, "Missing")) ? " (no such service)" : "");
    }
    row_set(row, "Ports", rule != NULL ? spec_text(rule, "Ports") : "all");
    row_set(row, "From", from.len > 0 ? buf_str(&from) : "none");
}

/* The service's total is in its first row. */
static void add_rules(json_t *rows, const json_t *service)
{
    const json_t *policy = json_get(service, "Policy"), *rules = json_get(policy, "Rules");
    for (size_t i = 0; i == 0 || i < json_array_size(rules); i++) {
        json_t *row = add_row(rows, service);
        add_rule(row, json_array_get(rules, i));
        row_set(row, "Refused", i == 0 ? "-" : "");
        if (!json_is_object(policy))
            row_set(row, "From", "any (no policy)");
        else if (i == 0)
            set_count(row, "Refused", json_get(policy, "RefusedTotal"));
    }
}

static void add_refused(json_t *rows, const json_t *service)
{
    size_t i;
    json_t *r;
    json_array_foreach(json_get(json_get(service, "Policy"), "Refused"), i, r) {
        CLEANUP(buf_done) struct buf caller = {0};
        json_t *row = add_row(rows, service);
        add_caller(&caller, spec_text(r, "Kind"), spec_text(r, "Caller"));
        row_set(row, "Port", or_dash(spec_text(r, "Port")));
        row_set(row, "Caller", buf_str(&caller));
        row_set(row, "Network", or_dash(spec_text(r, "Network")));
        set_count(row, "Count", json_get(r, "Count"));
        int64_t last_at_ns = spec_time_ns(r, "LastAt");
        row_set_age(row, "LastAt", last_at_ns / 1000000000);
    }
}

static void warn_of_nodes(struct app *a, const json_t *service)
{
    size_t i;
    json_t *node;
    json_array_foreach(json_get(json_get(service, "Policy"), "UnenforcedOn"), i, node) {
        CLEANUP(freep)
        char *line = xasprintf("warning: node %s runs a task of %s and cannot enforce its policy: "
                               "upgrade or drain the node\n",
                               json_is_string(node) ? json_string_value(node) : "",
                               spec_text(service, "Name"));
        app_print_escaped(a->err, line);
    }
}

int network_policy_list(struct app *a, const struct opts *o, struct err *e)
{
    static const char *const selectors[] = {"service", "stack"};
    const bool lists_refused = opts_switch(o, "refused");
    CLEANUP(json_decrefp) json_t *services = NULL, *rows = json_array();
    CLEANUP(query_done) struct query q;
    query_init(&q, "/swarm.v1/network-policies", NULL);
    if (o->n_args > 0)
        query_add(&q, "network", o->args[0]);
    for (size_t i = 0; i < ARRAY_SIZE(selectors); i++)
        if (opts_is_set(o, selectors[i]))
            query_add(&q, selectors[i], opts_text(o, selectors[i]));
    int rv = app_get(a, query_path(&q), &services, e);
    if (rv < 0)
        return rv;
    CLEANUP(json_decrefp) json_t *in_order = format_sorted_by(services, "Name", strverscmp);
    size_t i;
    json_t *service;
    json_array_foreach(in_order, i, service) {
        (lists_refused ? add_refused : add_rules)(rows, service);
        warn_of_nodes(a, service);
    }
    return format_rows(a, o, false, lists_refused ? refused_columns : rule_columns, rows, e);
}
