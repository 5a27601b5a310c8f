/* volume_list.c - `volume ls`: the volumes of the whole swarm, or of this host. */
#include <string.h>

#include "cli/base/app.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/base/row.h"
#include "cli/spec/edit/spec.h"
#include "cli/volume/volume.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"
#include "common/time_units.h"

const struct flag volume_list_flags[] = {
    {"filter", 'f', FLAG_LIST, "filter",
     "Filter by dangling=, driver=, name=, node= or state=; label= implies --local", NULL},
    {"local", 0, FLAG_SWITCH, NULL,
     "List only this host's volumes, including anonymous ones, as docker does", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only display names", NULL},
    {0},
};

/* clang-format off */
static const struct column swarm_columns[] = {
    {"Name", "VOLUME NAME", true}, {"Node", "NODE", true},   {"Driver", "DRIVER", true},
    {"Size", "SIZE", true},        {"State", "STATE", true}, {"Users", "USERS", true},
    {"NodeID", "NODE ID", false},  {"Kind", "KIND", false},  {0},
};
static const struct column local_columns[] = {
    {"Driver", "DRIVER", true}, {"Name", "VOLUME NAME", true},        {"Scope", "SCOPE", false},
    {"Labels", "LABELS", false}, {"Mountpoint", "MOUNTPOINT", false}, {0},
};
/* clang-format on */

static int compare_volumes(const void *pa, const void *pb)
{
    const json_t *a = *(json_t *const *)pa, *b = *(json_t *const *)pb;
    int by_name = strverscmp(spec_text(a, "Name"), spec_text(b, "Name"));
    int by_role = spec_says(a, "State", "standby") - spec_says(b, "State", "standby");
    return by_name ?: by_role ?: strverscmp(spec_text(a, "Node"), spec_text(b, "Node"));
}

char *volume_standby_age(const json_t *standby)
{
    long long age_s = spec_number(standby, "AgeSeconds");
    return units_duration_text(age_s > 0 && age_s < INT64_MAX / SECOND_NS ? age_s * SECOND_NS : 0);
}

static json_t *local_row(const json_t *volume)
{
    static const char *const fields[] = {"Driver", "Name", "Scope", "Mountpoint"};
    json_t *row = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
        row_set(row, fields[i], spec_text(volume, fields[i]));
    row_set_labels(row, json_get(volume, "Labels"));
    return row;
}

static void add_standby(struct buf *state, const json_t *volume)
{
    const json_t *standby = json_get(volume, "Standby");
    CLEANUP(freep) char *age = volume_standby_age(standby);
    if (spec_says(volume, "State", "standby"))
        buf_addf(state, ", %s old%s", age,
                 json_is_true(json_get(standby, "IsPromoting"))  ? ", taking over"
                 : json_is_false(json_get(standby, "IsRenewed")) ? ", not renewed"
                                                                 : "");
    else if (json_get(standby, "Problem") != NULL)
        buf_addf(state, ", standby: %s", spec_text(standby, "Problem"));
    else if (standby != NULL && json_get(standby, "TakenAt") == NULL)
        buf_addf(state, ", first standby on its way to %s", spec_text(standby, "Node"));
    else if (json_is_true(json_get(volume, "LacksStandby")))
        buf_adds(state, ", database without standby");
}

static json_t *swarm_row(const json_t *volume)
{
    static const char *const fields[] = {"Name", "Node", "NodeID", "Driver", "Kind"};
    json_t *row = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
        row_set(row, fields[i], spec_text(volume, fields[i]));
    json_int_t bytes = json_integer_value(json_get(volume, "Size"));
    CLEANUP(freep) char *size = bytes >= 0 ? units_size_text(bytes) : xstrdup("N/A");
    row_set(row, "Size", size);
    CLEANUP(buf_done) struct buf state = {0}, users = {0};
    buf_adds(&state, spec_text(volume, "State"));
    if (json_get(volume, "KeptFrom") != NULL)
        buf_addf(&state, ", kept from %s", spec_text(volume, "KeptFrom"));
    if (json_get(volume, "Move") != NULL)
        buf_addf(&state, " to %s: %s", spec_text(volume, "Move.Target"),
                 spec_text(volume, "Move.Message"));
    add_standby(&state, volume);
    if (!spec_says(volume, "NodeState", "ready"))
        buf_addf(&state, " (node %s)", spec_text(volume, "NodeState"));
    row_set(row, "State", buf_str(&state));
    size_t i;
    json_t *user;
    json_array_foreach(json_get(volume, "Users"), i, user)
        buf_addf(&users, "%s%s", i > 0 ? "," : "",
                 json_is_string(user) ? json_string_value(user) : "");
    row_set(row, "Users", buf_str(&users));
    return row;
}

static int match_one(const json_t *volume, const char *key, const char *value, bool *ret,
                     struct err *e)
{
    bool is_dangling = false;
    if (strcmp(key, "name") == 0)
        *ret = strstr(spec_text(volume, "Name"), value) != NULL;
    else if (strcmp(key, "driver") == 0)
        *ret = spec_says(volume, "Driver", value);
    else if (strcmp(key, "state") == 0)
        *ret = spec_says(volume, "State", value);
    else if (strcmp(key, "node") == 0)
        *ret = spec_says(volume, "Node", value) || spec_says(volume, "NodeID", value);
    else if (strcmp(key, "dangling") == 0 && units_parse_bool(value, &is_dangling, e) == 0)
        *ret = is_dangling == (json_array_size(json_get(volume, "Users")) == 0 &&
                               !spec_says(volume, "State", "standby"));
    else
        return err_set(e, ERR_INVALID,
                       "invalid filter '%s=%s': use dangling=true or false, driver, label, name, "
                       "node or state",
                       key, value);
    return 0;
}

/* Every key must match, by one of its values. */
static int match(const json_t *volume, json_t *filters, bool *ret, struct err *e)
{
    const char *key, *value;
    json_t *values, *yes;
    *ret = true;
    json_object_foreach(filters, key, values) {
        bool has_match = false;
        json_object_foreach(values, value, yes) {
            bool matches = false;
            if (match_one(volume, key, value, &matches, e) < 0)
                return e->code;
            has_match = has_match || matches;
        }
        *ret = *ret && has_match;
    }
    return 0;
}

static int is_swarm_wide(struct app *a, const struct opts *o, const json_t *filters, bool *ret,
                         struct err *e)
{
    CLEANUP(json_decrefp) json_t *info = NULL;
    *ret = false;
    if (opts_switch(o, "local") || strcmp(a->prog, "docker") == 0 ||
        json_object_get(filters, "label") != NULL)
        return 0;
    int rv = app_get(a, "/info", &info, e);
    *ret = rv == 0 && json_is_true(spec_get(info, "Swarm.ControlAvailable"));
    return rv;
}

static int get_volumes(struct app *a, const struct opts *o, bool of_swarm, json_t **ret,
                       struct err *e)
{
    struct query q;
    if (of_swarm)
        return app_get(a, "/swarm.v1/volumes", ret, e);
    query_init(&q, "/volumes", NULL);
    return app_get_list(a, &q, o, ret, e);
}

int volume_list(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *filters = json_object(), *answer = NULL, *rows = json_array();
    bool of_swarm = false, matches = true, is_quiet = opts_switch(o, "quiet");
    int rv = filters_from_opts(filters, o, "filter", e);
    if (rv == 0)
        rv = is_swarm_wide(a, o, filters, &of_swarm, e);
    if (rv == 0 && of_swarm) /* a bad filter is an error also where there is no volume */
        rv = match(filters, filters, &matches, e);
    if (rv == 0)
        rv = get_volumes(a, o, of_swarm, &answer, e);
    if (rv < 0)
        return rv;
    size_t i;
    json_t *item;
    json_array_foreach(json_get(answer, "Warnings"), i, item) {
        CLEANUP(freep)
        char *text = app_escaped(json_is_string(item) ? json_string_value(item) : "");
        (void)fprintf(a->err, "warning: %s\n", text);
    }
    CLEANUP(json_decrefp)
    json_t *in_order = format_sorted(json_get(answer, "Volumes"), compare_volumes);
    const char *last = "";
    json_array_foreach(in_order, i, item) {
        if (of_swarm && match(item, filters, &matches, e) < 0)
            return e->code;
        if (!matches || (is_quiet && spec_says(item, "Name", last)))
            continue;
        last = spec_text(item, "Name");
        json_array_append_new(rows, of_swarm ? swarm_row(item) : local_row(item));
    }
    return format_rows(a, o, is_quiet, of_swarm || is_quiet ? swarm_columns : local_columns, rows,
                       e);
}
