/* image_list.c - image ls and image history. */
#include <string.h>

#include "cli/base/app.h"
#include "cli/base/format.h"
#include "cli/base/query.h"
#include "cli/image/image.h"
#include "cli/spec/spec.h"
#include "common/api/image_reference.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/units.h"

#define NS_PER_S      INT64_C(1000000000)
#define ID_SHOWN      12
#define COMMAND_SHOWN 45

const struct flag image_ls_flags[] = {
    {"all", 'a', FLAG_SWITCH, NULL, "Include intermediate images", NULL},
    {"digests", 0, FLAG_SWITCH, NULL, "Show digests", NULL},
    {"filter", 'f', FLAG_LIST, "filter", "Filter the output: KEY=VALUE", NULL},
    {"no-trunc", 0, FLAG_SWITCH, NULL, "Do not truncate the output", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only display IDs", NULL},
    {0},
};
const struct flag image_history_flags[] = {
    {"human", 'H', FLAG_SWITCH, NULL, "Print human-readable sizes and times", "true"},
    {"no-trunc", 0, FLAG_SWITCH, NULL, "Do not truncate the output", NULL},
    {"quiet", 'q', FLAG_SWITCH, NULL, "Only display IDs", NULL},
    {0},
};

static const char *without_algorithm(const char *id)
{
    return strncmp(id, "sha256:", 7) == 0 ? id + 7 : id;
}

static char *shown_id(const struct opts *o, const char *id)
{
    return opts_switch(o, "no-trunc") ? xstrdup(id)
                                      : xasprintf("%.*s", ID_SHOWN, without_algorithm(id));
}

static char *since_text(int64_t unix_s)
{
    CLEANUP(freep) char *ago = units_ago_text(app_now_ns() / NS_PER_S - unix_s);
    return xasprintf("%s ago", ago);
}

/* ---- ls ---- */

static const struct column ls_columns[] = {
    {"ID", "IMAGE ID", false},
    {"Repository", "REPOSITORY", true},
    {"Tag", "TAG", true},
    {"ShortID", "IMAGE ID", true},
    {"CreatedSince", "CREATED", true},
    {"Size", "SIZE", true},
    {"Digest", "DIGEST", false},
    {0},
};
static const struct column ls_digest_columns[] = {
    {"ID", "IMAGE ID", false},     {"Repository", "REPOSITORY", true},
    {"Tag", "TAG", true},          {"Digest", "DIGEST", true},
    {"ShortID", "IMAGE ID", true}, {"CreatedSince", "CREATED", true},
    {"Size", "SIZE", true},        {0},
};

/* One row for `tag` ("registry/web:v1"). NULL: it has none, as what services pull by digest; then
 * the digest says where it is from. */
static json_t *image_row(const struct opts *o, const json_t *image, const char *tag)
{
    json_t *row = json_object();
    const char *digest = json_string_value(json_array_get(json_get(image, "RepoDigests"), 0));
    const char *at = digest != NULL ? strchr(digest, '@') : NULL;
    const char *name = tag != NULL ? tag : at != NULL ? digest : "<none>";
    const char *end = name + reference_name_chars(name);
    CLEANUP(freep) char *repo = xstrndup(name, (size_t)(end - name));
    CLEANUP(freep) char *id = shown_id(o, spec_text(image, "Id"));
    CLEANUP(freep) char *size = units_size_text(json_integer_value(json_get(image, "Size")));
    CLEANUP(freep) char *since = since_text(json_integer_value(json_get(image, "Created")));
    row_set(row, "ID", id);
    row_set(row, "ShortID", id);
    row_set(row, "Repository", repo);
    row_set(row, "Tag", tag != NULL && *end == ':' ? end + 1 : "<none>");
    row_set(row, "Digest", at != NULL ? at + 1 : "<none>");
    row_set(row, "CreatedSince", since);
    row_set(row, "Size", size);
    return row;
}

int image_ls(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *images = NULL, *rows = json_array(), *filters = json_object();
    struct query q;
    int rv = filters_from_opts(filters, o, "filter", e);
    if (rv < 0)
        return rv;
    if (o->n_args > 0)
        filters_add(filters, "reference", o->args[0]);
    query_init(&q, "/images/json", NULL);
    if (opts_switch(o, "all"))
        query_add(&q, "all", "1");
    query_filters_json(&q, filters);
    rv = app_get(a, query_path(&q), &images, e);
    query_done(&q);
    if (rv < 0)
        return rv;
    size_t i, k;
    json_t *image, *tag;
    json_array_foreach(images, i, image) {
        json_array_foreach(json_get(image, "RepoTags"), k, tag)
            json_array_append_new(rows, image_row(o, image, json_string_value(tag)));
        if (json_array_size(json_get(image, "RepoTags")) == 0)
            json_array_append_new(rows, image_row(o, image, NULL));
    }
    return format_rows(a, o, opts_switch(o, "quiet"),
                       opts_switch(o, "digests") ? ls_digest_columns : ls_columns, rows, e);
}

/* ---- history ---- */

static const struct column history_columns[] = {
    {"ID", "IMAGE", true},  {"CreatedSince", "CREATED", true}, {"CreatedBy", "CREATED BY", true},
    {"Size", "SIZE", true}, {"Comment", "COMMENT", true},      {0},
};

int image_history(struct app *a, const struct opts *o, struct err *e)
{
    CLEANUP(json_decrefp) json_t *history = NULL, *rows = json_array();
    int rv = app_getf(a, "/images/%i/history", o->args[0], &history, e);
    if (rv < 0)
        return rv;
    bool human = opts_switch(o, "human"), cut = !opts_switch(o, "no-trunc");
    size_t i;
    json_t *layer;
    json_array_foreach(history, i, layer) {
        json_t *row = json_object();
        int64_t bytes = json_integer_value(json_get(layer, "Size"));
        int64_t created = json_integer_value(json_get(layer, "Created"));
        CLEANUP(freep) char *id = shown_id(o, spec_text(layer, "Id"));
        CLEANUP(freep)
        char *size = human ? units_size_text(bytes) : xasprintf("%lld", (long long)bytes);
        CLEANUP(freep)
        char *since = human ? since_text(created) : xasprintf("%lld", (long long)created);
        CLEANUP(freep)
        char *by = xasprintf("%.*s", cut ? COMMAND_SHOWN : 65536, spec_text(layer, "CreatedBy"));
        row_set(row, "ID", id);
        row_set(row, "CreatedSince", since);
        row_set(row, "CreatedBy", by);
        row_set(row, "Size", size);
        row_set(row, "Comment", spec_text(layer, "Comment"));
        json_array_append_new(rows, row);
    }
    return format_rows(a, o, opts_switch(o, "quiet"), history_columns, rows, e);
}
