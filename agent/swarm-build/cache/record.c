/* record.c - see record.h. */
#include "agent/swarm-build/cache/record.h"

#include <regex.h>

#include "agent/image/records.h"
#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"

#define FILTER_CHARS_MAX 1024

/* As BuildKit names them. */
static const char *const type_names[] = {
    [CACHE_STEP] = "regular", [CACHE_MOUNT] = "exec.cachemount", [CACHE_CONTEXT] = "source.local"};

void cache_record_free(struct cache_record *r)
{
    free(r->description);
    free(r);
}

json_t *cache_record_json(const struct cache_record *r)
{
    return json_pack("{s:s s:s s:s s:s s:s s:I s:I s:I s:I s:b s:o*}", "id", r->id.s, "type",
                     type_names[r->type], "key", r->key.hex, "quick_key", r->quick_key.hex,
                     "description", r->description, "created_ns", (json_int_t)r->created_ns,
                     "used_ns", (json_int_t)r->used_ns, "uses", (json_int_t)r->uses, "bytes",
                     (json_int_t)r->bytes, "measured", r->is_measured, "layer",
                     r->has_layer ? image_layer_json(&r->layer) : NULL);
}

struct cache_record *cache_record_parse(const json_t *j)
{
    const char *id_string, *type, *key, *quick_key, *description;
    json_int_t created_ns, used_ns, uses, bytes;
    int is_measured;
    json_t *layer = NULL;
    struct id id;
    struct cache_record r = {.is_ready = true};
    if (json_unpack((json_t *)j, "{s:s s:s s:s s:s s:s s:I s:I s:I s:I s:b s?o}", "id", &id_string,
                    "type", &type, "key", &key, "quick_key", &quick_key, "description",
                    &description, "created_ns", &created_ns, "used_ns", &used_ns, "uses", &uses,
                    "bytes", &bytes, "measured", &is_measured, "layer", &layer) < 0 ||
        !id_parse(id_string, &id) || !digest_parse_hex(key, &r.key) ||
        (quick_key[0] != '\0' && !digest_parse_hex(quick_key, &r.quick_key)) ||
        (layer != NULL && image_layer_from_json(&r.layer, layer, NULL) < 0))
        return NULL;
    while (strcmp(type, type_names[r.type]) != 0)
        if (++r.type == ARRAY_SIZE(type_names))
            return NULL;
    r.id = id_text(id);
    r.description = xstrdup(description);
    r.created_ns = created_ns;
    r.used_ns = used_ns;
    r.uses = uses;
    r.bytes = bytes;
    r.is_measured = is_measured;
    r.has_layer = layer != NULL;
    return xmemdup(&r, sizeof(r));
}

BuildRecord cache_record_view(const struct cache_record *r, bool is_in_use, bool is_shared)
{
    return (BuildRecord){.base.descriptor = &build_record__descriptor,
                         .id = (char *)r->id.s,
                         .type = (char *)type_names[r->type],
                         .description = r->description,
                         .is_in_use = is_in_use,
                         .is_shared = is_shared,
                         .size = r->bytes,
                         .created_ns = r->created_ns,
                         .used_ns = r->used_ns,
                         .uses = r->uses};
}

/* ---- filters: FIELD[(==|!=|~=)VALUE], joined by commas ---- */

static const char *truth(bool is_so)
{
    return is_so ? "true" : "false";
}

/* NULL: there is no such field. */
static const char *field_of(const BuildRecord *view, const char *name)
{
    const char *const texts[][2] = {{"id", view->id},
                                    {"type", view->type},
                                    {"description", view->description},
                                    {"parent", ""},
                                    {"parents", ""}};
    bool is_step = strcmp(view->type, type_names[CACHE_STEP]) == 0;
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (strcasecmp(name, texts[i][0]) == 0)
            return texts[i][1];
    if (strcmp(name, "inuse") == 0)
        return truth(view->is_in_use);
    if (strcmp(name, "shared") == 0 || strcmp(name, "private") == 0)
        return truth(view->is_shared == (name[0] == 's'));
    if (strcmp(name, "immutable") == 0 || strcmp(name, "mutable") == 0)
        return truth(is_step == (name[0] == 'i'));
    return NULL;
}

/* Returns what follows it; NULL if its quote is not closed. */
static const char *read_value(const char *at, struct buf *value)
{
    if (*at != '"') {
        buf_add(value, at, strcspn(at, ","));
        return at + value->len;
    }
    for (at++; *at != '"'; at++) {
        at += *at == '\\';
        if (*at == '\0')
            return NULL;
        buf_add(value, at, 1);
    }
    return at + 1;
}

static int compare(const char *field, char sign, const char *value)
{
    regex_t pattern;
    if (sign != '~')
        return (strcmp(field, value) == 0) == (sign == '=');
    if (regcomp(&pattern, value, REG_EXTENDED | REG_NOSUB) != 0)
        return ERR_INVALID;
    int matches = regexec(&pattern, field, 0, NULL, 0) == 0;
    regfree(&pattern);
    return matches;
}

static int match_term(const BuildRecord *view, const char **at)
{
    CLEANUP(freep) char *name = xstrndup(*at, strcspn(*at, "=!~,"));
    CLEANUP(buf_done) struct buf value = {0};
    const char *field = field_of(view, name), *sign = *at + strlen(name);
    *at = sign;
    if (field == NULL)
        return ERR_INVALID;
    if (*sign == ',' || *sign == '\0')
        return field[0] != '\0' && strcmp(field, "false") != 0;
    if (sign[1] != '=' || (*at = read_value(sign + 2, &value)) == NULL)
        return ERR_INVALID;
    return compare(field, *sign, buf_str(&value));
}

static int match_filter(const BuildRecord *view, const char *at)
{
    int matches = 1;
    if (strlen(at) > FILTER_CHARS_MAX)
        return ERR_INVALID;
    while (*at != '\0') {
        int rv = match_term(view, &at);
        if (rv < 0 || (*at != ',' && *at != '\0'))
            return ERR_INVALID;
        matches &= rv;
        at += *at == ',';
    }
    return matches;
}

int cache_record_matches(const BuildRecord *view, const BuildCacheRule *rule, struct err *e)
{
    int matches = rule->n_filters == 0;
    for (size_t i = 0; i < rule->n_filters; i++) {
        const char *text = rule->filters[i];
        int rv = match_filter(view, text);
        if (rv < 0)
            return err_set(e, ERR_INVALID,
                           "invalid filter %.100s: write FIELD, FIELD==VALUE, FIELD!=VALUE or "
                           "FIELD~=PATTERN, with id, type, description, inuse, shared or private",
                           text);
        matches |= rv;
    }
    return matches;
}
