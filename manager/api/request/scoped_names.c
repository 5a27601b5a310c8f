/* scoped_names.c - see scoped_names.h. */
#include "manager/api/request/scoped_names.h"

#include <string.h>

#include "common/mem.h"
#include "manager/api/request/scoped.h"
#include "proto/spec/stack_label.h"

/* A name, or the part of one that is known before its template is filled in. */
struct name {
    const char *text;
    bool is_whole;
    size_t stack_chars; /* of the longest stack of the scope that it begins with; 0: none */
};

static struct name name_in(const struct scope *scope, const char *text, bool is_whole)
{
    struct name name = {.text = text, .is_whole = is_whole};
    for (const char *end = strchr(text, '_'); end != NULL; end = strchr(end + 1, '_')) {
        CLEANUP(freep) char *stack = xstrndup(text, (size_t)(end - text));
        if (scope_has_stack(scope, stack))
            name.stack_chars = (size_t)(end - text);
    }
    return name;
}

/* Is it, or may it become, the name of something in `stack`, which is longer and not the caller's?
 */
static bool is_claimed_by(const struct scope *scope, const struct name *name, const char *stack)
{
    size_t n = strlen(stack), known = strlen(name->text);
    if (n <= name->stack_chars || strncmp(name->text, stack, n < known ? n : known) != 0)
        return false;
    return (n < known ? name->text[n] == '_' : !name->is_whole) && !scope_has_stack(scope, stack);
}

static bool is_claimed_by_token(const struct scope *scope, const struct name *name,
                                const AccessToken *token)
{
    for (const char *p = token->scope; *p != '\0'; p += *p == ',') {
        CLEANUP(freep) char *entry = xstrndup(p, strcspn(p, ","));
        p += strlen(entry);
        if (strpbrk(entry, ":*") == NULL && is_claimed_by(scope, name, entry))
            return true;
    }
    return false;
}

static bool owns(const struct scope *scope, const struct store *s, const char *text, bool is_whole)
{
    const struct name name = name_in(scope, text, is_whole);
    const Cluster *c = store_cluster(s);
    if (name.stack_chars == 0)
        return false;
    if (is_whole && strchr(text + name.stack_chars + 1, '_') == NULL)
        return true;
    for (const struct service *svc = store_next_service(s, NULL); svc != NULL;
         svc = store_next_service(s, svc))
        if (is_claimed_by(scope, &name, scoped_stack_of(svc->o->spec)))
            return false;
    for (size_t i = 0; c != NULL && i < c->n_tokens; i++)
        if (is_claimed_by_token(scope, &name, c->tokens[i]))
            return false;
    return true;
}

bool scoped_owns_name(const struct scope *scope, const struct store *s, const char *name)
{
    return !scope_is_limited(scope) || owns(scope, s, name, true);
}

enum mounting { MOUNTS_IT, DECLARES_IT };

/* A compose file labels the mounts of its own volumes, and not those of external ones. */
static bool another_service(const struct scope *scope, const struct store *s, enum mounting how,
                            const char *volume)
{
    for (const struct service *svc = store_next_service(s, NULL); svc != NULL;
         svc = store_next_service(s, svc)) {
        const ContainerSpec *c = svc->o->spec->task->container;
        for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
            const Mount *m = c->mounts[i];
            if (m->type != MOUNT__TYPE__VOLUME || strcmp(m->source, volume) != 0 ||
                scoped_sees_service(scope, svc))
                continue;
            const char *stack = stack_of_labels(m->labels, m->n_labels);
            if (how == MOUNTS_IT || (stack[0] != '\0' && !scope_has_stack(scope, stack)))
                return true;
        }
    }
    return false;
}

bool scoped_owns_volume(const struct scope *scope, const struct store *s, const char *name)
{
    return !scope_is_limited(scope) ||
           (owns(scope, s, name, true) && !another_service(scope, s, DECLARES_IT, name));
}

bool scoped_may_mount(const struct scope *scope, const struct store *s, const char *service,
                      const char *source)
{
    static const char *const own_names[] = {"{{.Service.Name}}", "{{.Task.Name}}"};
    const char *template = strstr(source, "{{");
    if (!scope_is_limited(scope))
        return true;
    if (template == NULL)
        return scoped_owns_volume(scope, s, source) || scope_has_external(scope, "volume", source);
    const char *filled = "";
    for (size_t i = 0; i < ARRAY_SIZE(own_names); i++)
        if (strncmp(template, own_names[i], strlen(own_names[i])) == 0)
            filled = service;
    CLEANUP(freep) char *known = xasprintf("%.*s%s", (int)(template - source), source, filled);
    return owns(scope, s, known, false);
}

bool scoped_volume_has_other_users(const struct scope *scope, const struct store *s,
                                   const char *name)
{
    return scope_is_limited(scope) && another_service(scope, s, MOUNTS_IT, name);
}
