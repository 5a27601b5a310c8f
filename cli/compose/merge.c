/* merge.c - see merge.h. */
#include "cli/compose/merge.h"

#include <string.h>

#include "cli/compose/compose.h"
#include "cli/compose/schema.h"
#include "cli/spec/edit/spec.h"
#include "common/mem.h"

static void merge_keys(const struct compose *c, const struct key *table, json_t *object,
                       json_t *later);

/* Of the items with one identity the last stays. They end in the order of their identities, also
 * where the later file has none: so does docker, and the order of mounts is part of a spec. */
static void keep_last(const struct key *k, json_t *items)
{
    CLEANUP(json_decrefp) json_t *by_identity = json_object(), *identities = json_array();
    size_t i;
    json_t *v;
    json_array_foreach(items, i, v) {
        CLEANUP(freep)
        char *id = json_is_string(v) ? xstrdup(json_string_value(v)) : k->identity(v);
        if (json_object_get(by_identity, id) == NULL)
            json_array_append_new(identities, json_string(id));
        json_object_set(by_identity, id, v);
    }
    compose_sort(identities, NULL);
    json_array_clear(items);
    json_array_foreach(identities, i, v)
        json_array_append(items, json_object_get(by_identity, json_string_value(v)));
}

static void merge_named(const struct compose *c, const struct key *k, json_t *named, json_t *later)
{
    const char *name;
    json_t *entry;
    json_object_foreach(later, name, entry) {
        json_t *earlier = json_object_get(named, name);
        if (earlier != NULL && (!k->replaces || c->is_project))
            merge_keys(c, k->inside, earlier, entry);
        else if (earlier == NULL || k->shape != SHAPE_NAMES || json_object_size(entry) > 0)
            json_object_set(named, name, entry);
    }
}

/* A name without a value takes none away. */
static void merge_pairs(json_t *pairs, json_t *later)
{
    const char *name;
    json_t *value;
    json_object_foreach(later, name, value)
        if (!json_is_null(value) || json_object_get(pairs, name) == NULL)
            json_object_set(pairs, name, value);
}

/* The options of one log driver mean nothing to another. */
static bool driver_changes(const json_t *logging, const json_t *later)
{
    const char *from = spec_text(logging, "driver"), *to = spec_text(later, "driver");
    return from[0] != '\0' && to[0] != '\0' && strcmp(from, to) != 0;
}

static void merge_keys(const struct compose *c, const struct key *table, json_t *object,
                       json_t *later)
{
    for (const struct key *row = NULL; (row = schema_next(table, row)) != NULL;) {
        const struct key *k = row->with_build != NULL ? row->with_build : row;
        k = row->with_privileges != NULL ? row->with_privileges : k;
        k = row->in_project != NULL && c->is_project ? row->in_project : k;
        json_t *have = json_object_get(object, k->name), *comes = json_object_get(later, k->name);
        if (comes == NULL)
            ;
        else if (json_is_array(have) && k->shape != SHAPE_COMMAND)
            json_array_extend(have, comes);
        else if (!json_is_object(have) || (k->shape == SHAPE_OBJECT && driver_changes(have, comes)))
            json_object_set(object, k->name, comes);
        else if (k->shape == SHAPE_PAIRS)
            merge_pairs(have, comes);
        else if (k->shape == SHAPE_OBJECT)
            merge_keys(c, k->inside, have, comes);
        else
            merge_named(c, k, have, comes);
        if (have != NULL && k->identity != NULL)
            keep_last(k, have);
    }
}

void merge_models(const struct compose *c, json_t *model, json_t *later)
{
    merge_keys(c, schema_file.inside, model, later);
}
