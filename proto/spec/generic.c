/* generic.c - see generic.h. */
#include "proto/spec/generic.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "proto/spec/spec_json.h"

static GenericResource *add(Resources *to)
{
    to->generic = xreallocarray(to->generic, to->n_generic + 1, sizeof(*to->generic));
    return to->generic[to->n_generic++] = SPEC_HEAP(GenericResource, generic_resource);
}

static int refuse_so_many(struct err *e)
{
    return err_set(e, ERR_INVALID, "more than %d generic resources", GENERIC_KINDS_MAX);
}

int generic_add_text(Resources *to, const char *text, struct err *e)
{
    const char *equals = strchr(text, '=');
    char *end;
    if (equals == NULL || equals == text || equals[1] == '\0')
        return err_set(e, ERR_INVALID, "\"%.100s\" is not KIND=NUMBER", text);
    long long count = strtoll(equals + 1, &end, 10); /* too large: the largest, which is refused */
    if (*end != '\0')
        return 1;
    GenericResource *g = add(to);
    g->kind = xstrndup(text, (size_t)(equals - text));
    g->count = count;
    return generic_check(to, e);
}

static int read_one(const json_t *j, GenericResource *g, struct err *e)
{
    json_t *counted = NULL, *named = NULL;
    if (json_get_object(j, "DiscreteResourceSpec", &counted, e) < 0 ||
        json_get_object(j, "NamedResourceSpec", &named, e) < 0 ||
        spec_text(counted != NULL ? counted : named, "Kind", &g->kind, e) < 0)
        return e->code;
    if ((counted == NULL) == (named == NULL))
        return err_set(
            e, ERR_INVALID,
            "a generic resource must have a DiscreteResourceSpec or a NamedResourceSpec");
    if (counted != NULL)
        return json_get_int64(counted, "Value", &g->count, e);
    g->count = 1;
    if (spec_text(named, "Value", &g->name, e) < 0)
        return e->code;
    return g->name[0] != '\0'
               ? 0
               : err_set(e, ERR_INVALID, "generic resource %.100s: its name is missing", g->kind);
}

int generic_read(const json_t *j, Resources *to, struct err *e)
{
    json_t *list = NULL;
    if (json_get_array(j, "GenericResources", &list, e) < 0)
        return e->code;
    if (json_array_size(list) > GENERIC_KINDS_MAX)
        return refuse_so_many(e);
    for (size_t i = 0; i < json_array_size(list); i++)
        if (read_one(json_array_get(list, i), add(to), e) < 0)
            return e->code;
    return generic_check(to, e);
}

static bool is_kind(const char *kind)
{
    size_t n = 0;
    while (kind[n] > ' ' && kind[n] <= '~' && kind[n] != '=')
        n++;
    return kind[n] == '\0' && n > 0 && n <= GENERIC_KIND_BYTES_MAX;
}

int generic_check(const Resources *r, struct err *e)
{
    if (r->n_generic > GENERIC_KINDS_MAX)
        return refuse_so_many(e);
    for (size_t i = 0; i < r->n_generic; i++) {
        const GenericResource *g = r->generic[i];
        if (!is_kind(g->kind))
            return err_set(e, ERR_INVALID,
                           "the kind of a generic resource must have 1 to %d ASCII characters, "
                           "without spaces or =",
                           GENERIC_KIND_BYTES_MAX);
        if (g->count < 0 || g->count > GENERIC_COUNT_MAX)
            return err_set(e, ERR_INVALID, "generic resource %s: must be from 0 to %" PRId64,
                           g->kind, GENERIC_COUNT_MAX);
        for (size_t k = 0; k < i; k++)
            if (strcmp(r->generic[k]->kind, g->kind) == 0 &&
                strcmp(r->generic[k]->name, g->name) == 0)
                return err_set(e, ERR_INVALID, "duplicate generic resource: %s", g->kind);
    }
    return 0;
}

void generic_clear(Resources *r)
{
    while (r->n_generic > 0)
        generic_resource__free_unpacked(r->generic[--r->n_generic], NULL);
    free(STEAL(r->generic));
}

json_t *generic_json(const Resources *r)
{
    if (r == NULL || r->n_generic == 0)
        return NULL;
    json_t *list = json_array();
    for (size_t i = 0; i < r->n_generic; i++) {
        const GenericResource *g = r->generic[i];
        json_array_append_new(list, g->name[0] != '\0'
                                        ? json_pack("{s{ssss}}", "NamedResourceSpec", "Kind",
                                                    g->kind, "Value", g->name)
                                        : json_pack("{s{sssI}}", "DiscreteResourceSpec", "Kind",
                                                    g->kind, "Value", (json_int_t)g->count));
    }
    return list;
}

char *generic_variable(const GenericResource *g)
{
    char *text = xasprintf("DOCKER_RESOURCE_%s=%" PRId64, g->kind, g->count);
    for (char *c = text; *c != '\0'; c++)
        *c = (char)toupper((unsigned char)*c);
    return text;
}
