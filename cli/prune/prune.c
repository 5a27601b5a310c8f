/* prune.c - see prune.h. Also has the table of `builder prune` and `system prune`. */
#include "cli/prune/prune.h"

#include <string.h>

#include "cli/base/app.h"
#include "cli/base/client.h"
#include "cli/base/command.h"
#include "cli/base/config_file.h"
#include "cli/base/query.h"
#include "cli/spec/spec.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

/* In the order of `system prune`: containers hold on to the others. */
enum kind { CONTAINERS, NETWORKS, VOLUMES, IMAGES, BUILD_CACHE, KINDS };

static const struct {
    const char *path, *deleted; /* the response's list */
    const char *title;
    const char *scope, *scope_of_all; /* what is removed, without and with --all */
} kinds[KINDS] = {
    [CONTAINERS] = {"/containers/prune", "ContainersDeleted",
                    "Deleted Containers:", "all stopped containers", NULL},
    [NETWORKS] = {"/networks/prune", "NetworksDeleted", "Deleted Networks:",
                  "all networks that no service and no running container uses", NULL},
    [VOLUMES] = {"/volumes/prune", "VolumesDeleted",
                 "Deleted Volumes:", "all anonymous volumes of this host that no container uses",
                 "all volumes of this host that no container uses"},
    [IMAGES] = {"/images/prune", "ImagesDeleted", "Deleted Images:", "all dangling images",
                "all images without a container"},
    [BUILD_CACHE] = {"/build/prune", "CachesDeleted",
                     "Deleted build cache objects:", "all dangling build cache", "all build cache"},
};

const struct flag prune_flags[] = {
    {"filter", 0, FLAG_LIST, "filter",
     "Remove only what matches: label=, label!= or, except for volumes, until=24h", NULL},
    {"force", 'f', FLAG_SWITCH, NULL, "Do not ask for confirmation", NULL},
    {0},
};

/* A label that the command line names is not contradicted by config.json. */
static int read_filters(struct app *a, const struct opts *o, json_t *filters, struct err *e)
{
    int rv = filters_from_opts(filters, o, "filter", e);
    if (rv < 0)
        return rv;
    CLEANUP(json_decrefp) json_t *config = config_file_read(a), *given = json_deep_copy(filters);
    size_t i;
    json_t *item;
    json_array_foreach(json_get(config, "pruneFilters"), i, item) {
        const char *text = json_is_string(item) ? json_string_value(item) : "";
        const char *equals = strchr(text, '=');
        if (equals == NULL)
            return err_set(e, ERR_PRECONDITION,
                           "invalid filter \"%s\" in pruneFilters of config.json: write NAME=VALUE",
                           text);
        CLEANUP(freep) char *key = xstrndup(text, (size_t)(equals - text));
        const char *opposite = strcmp(key, "label") == 0    ? "label!"
                               : strcmp(key, "label!") == 0 ? "label"
                                                            : "";
        if (json_object_get(json_object_get(given, opposite), equals + 1) == NULL)
            filters_add(filters, key, equals + 1);
    }
    return 0;
}

static const char *scope_of(enum kind kind, bool all)
{
    return all && kinds[kind].scope_of_all != NULL ? kinds[kind].scope_of_all : kinds[kind].scope;
}

static void print_deleted(struct app *a, enum kind kind, const json_t *deleted)
{
    if (json_array_size(deleted) == 0)
        return;
    app_print_line(a, kinds[kind].title);
    size_t i;
    json_t *item;
    json_array_foreach(deleted, i, item) {
        bool is_tag = spec_text(item, "Untagged")[0] != '\0';
        if (!json_is_string(item))
            (void)fputs(is_tag ? "untagged: " : "deleted: ", a->out);
        app_print_line(a, json_is_string(item) ? json_string_value(item)
                                               : spec_text(item, is_tag ? "Untagged" : "Deleted"));
    }
    app_print_line(a, "");
}

static void print_kept_volumes(struct app *a, const json_t *kept)
{
    size_t i;
    json_t *item;
    json_array_foreach(kept, i, item) {
        CLEANUP(freep)
        char *name = app_escaped(json_is_string(item) ? json_string_value(item) : "");
        (void)fprintf(
            a->err,
            "warning: volume %s was kept: a service is bound to it, or it may be the last "
            "copy of its data; to delete it anyway, run: swarm volume rm %s\n",
            name, name);
    }
}

static int add_kept_storage(struct query *q, const struct opts *o, struct err *e)
{
    int64_t bytes;
    if (!opts_has_flag(o, "keep-storage") || !opts_is_set(o, "keep-storage"))
        return 0;
    if (units_parse_size(opts_text(o, "keep-storage"), &bytes, e) < 0)
        return err_wrap(e, "--keep-storage");
    CLEANUP(freep) char *text = xasprintf("%lld", (long long)bytes);
    query_add(q, "keep-storage", text);
    return 0;
}

/* Adds the space that is reclaimed to `*bytes`. */
static int remove_unused(struct app *a, const struct opts *o, enum kind kind, bool all,
                         const json_t *given_filters, int64_t *bytes, struct err *e)
{
    CLEANUP(json_decrefp) json_t *filters = json_deep_copy(given_filters), *response = NULL;
    CLEANUP(query_done) struct query q;
    query_init(&q, kinds[kind].path, NULL);
    if (kind == IMAGES)
        filters_add(filters, "dangling", all ? "false" : "true");
    if (kind == VOLUMES && all)
        filters_add(filters, "all", "true");
    if (kind == BUILD_CACHE && all)
        query_add(&q, "all", "1");
    query_filters_json(&q, filters);
    int rv = add_kept_storage(&q, o, e);
    if (rv < 0 || (rv = client_json(a->client, "POST", query_path(&q), NULL, &response, e)) < 0)
        return rv;
    print_deleted(a, kind, json_get(response, kinds[kind].deleted));
    print_kept_volumes(a, json_get(response, "VolumesKept"));
    int64_t reclaimed = spec_number(response, "SpaceReclaimed");
    *bytes += reclaimed > 0 && reclaimed < INT64_MAX - *bytes ? reclaimed : 0;
    return 0;
}

void prune_print_reclaimed(struct app *a, int64_t bytes)
{
    CLEANUP(freep) char *size = units_total_text(bytes);
    (void)fprintf(a->out, "Total reclaimed space: %s\n", size);
}

static int prune_one_kind(struct app *a, const struct opts *o, enum kind kind, struct err *e)
{
    CLEANUP(json_decrefp) json_t *filters = json_object();
    bool all = opts_has_flag(o, "all") && opts_switch(o, "all");
    int64_t bytes = 0;
    int rv = read_filters(a, o, filters, e);
    if (rv < 0)
        return rv;
    if (!opts_switch(o, "force") &&
        !app_confirm(a, scope_of(kind, all || json_object_get(filters, "all") != NULL)))
        return 0;
    rv = remove_unused(a, o, kind, all, filters, &bytes, e);
    if (rv == 0 && kind != NETWORKS)
        prune_print_reclaimed(a, bytes);
    return rv;
}

int prune_containers(struct app *a, const struct opts *o, struct err *e)
{
    return prune_one_kind(a, o, CONTAINERS, e);
}

int prune_networks(struct app *a, const struct opts *o, struct err *e)
{
    return prune_one_kind(a, o, NETWORKS, e);
}

int prune_volumes(struct app *a, const struct opts *o, struct err *e)
{
    return prune_one_kind(a, o, VOLUMES, e);
}

int prune_images(struct app *a, const struct opts *o, struct err *e)
{
    return prune_one_kind(a, o, IMAGES, e);
}

static int prune_build_cache(struct app *a, const struct opts *o, struct err *e)
{
    return prune_one_kind(a, o, BUILD_CACHE, e);
}

/* ---- system prune ---- */

static bool is_included(const struct opts *o, enum kind kind)
{
    return kind != VOLUMES || opts_switch(o, "volumes");
}

/* --all never extends to named volumes. */
static bool includes_all(const struct opts *o, enum kind kind)
{
    return kind != VOLUMES && opts_switch(o, "all");
}

static bool confirm_system(struct app *a, const struct opts *o, json_t *filters)
{
    CLEANUP(buf_done) struct buf text = {0};
    buf_adds(&text, "WARNING! This will remove:\n");
    for (enum kind kind = 0; kind < KINDS; kind++)
        if (is_included(o, kind))
            buf_addf(&text, "  - %s\n", scope_of(kind, includes_all(o, kind)));
    if (json_object_size(filters) > 0)
        buf_adds(&text, "\n  Only what matches these filters is removed:\n");
    const char *key, *value;
    json_t *values, *unused;
    json_object_foreach(filters, key, values)
        json_object_foreach(values, value, unused)
            buf_addf(&text, "  - %s=%s\n", key, value);
    return app_ask_to_continue(a, buf_str(&text));
}

static int prune_system(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *filters = json_object();
    int64_t bytes = 0;
    int rv = read_filters(a, o, filters, e);
    if (rv < 0)
        return rv;
    if (opts_switch(o, "volumes") && json_object_get(filters, "until") != NULL)
        return err_set(e, ERR_PRECONDITION,
                       "the \"until\" filter is not supported with --volumes: prune the volumes "
                       "separately");
    if (!opts_switch(o, "force") && !confirm_system(a, o, filters))
        return 0;
    for (enum kind kind = 0; kind < KINDS && rv == 0; kind++)
        if (is_included(o, kind))
            rv = remove_unused(a, o, kind, includes_all(o, kind), filters, &bytes, e);
    if (rv == 0)
        prune_print_reclaimed(a, bytes);
    return rv;
}

static const struct flag builder_own[] = {
    {"all", 'a', FLAG_SWITCH, NULL, "Remove all unused build cache, not only the dangling", NULL},
    {"keep-storage", 0, FLAG_TEXT, "bytes", "Keep this much of the cache", NULL},
    {0},
};
static const struct flag system_own[] = {
    {"all", 'a', FLAG_SWITCH, NULL, "Remove all unused images, not only dangling ones", NULL},
    {"volumes", 0, FLAG_SWITCH, NULL, "Also remove unused anonymous volumes", NULL},
    {0},
};
static const struct flag *const builder_flags[] = {builder_own, prune_flags, NULL};
static const struct flag *const system_flags[] = {system_own, prune_flags, NULL};

const struct command prune_commands[] = {
    /* clang-format off */
    {"builder", "prune", "", 0, 0, false, builder_flags, prune_build_cache, "Remove the build cache of this node"},
    {"system", "prune", "", 0, 0, false, system_flags, prune_system, "Remove stopped containers, unused networks and dangling images"},
    {0},
    /* clang-format on */
};
