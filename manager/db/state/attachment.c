/* attachment.c - see attachment.h. */
#include "manager/db/state/attachment.h"

#include <string.h>

#include "common/mem.h"
#include "common/text/compare.h"
#include "model/rules/db_labels.h"
#include "model/spec/pairs.h"

const struct resource *db_network_of(const struct store *s, const char *stack)
{
    CLEANUP(freep) char *name = xasprintf(DB_ATTACHMENT_PREFIX "%s", stack);
    const struct resource *r = store_resource_named(s, RESOURCE__KIND__CONFIG, name);
    if (r == NULL || pairs_get(r->o->labels, r->o->n_labels, SCOPE_STACK_LABEL, NULL) != NULL)
        return NULL;
    CLEANUP(freep)
    char *network =
        xasprintf(DB_PREFIX "%s", pairs_get(r->o->labels, r->o->n_labels, DB_LABEL, ""));
    return store_resource_named(s, RESOURCE__KIND__NETWORK, network);
}

const struct service *db_service_of(const struct store *s, const char *stack)
{
    const struct resource *network = db_network_of(s, stack);
    for (const struct service *svc = NULL; network != NULL && (svc = store_next_service(s, svc));)
        if (is_same_text(spec_label(svc->o->spec, DB_HOST_LABEL), network->o->name))
            return svc;
    return NULL;
}

bool db_network_is_in_scope(const struct store *s, const struct resource *r,
                            const struct scope *scope)
{
    if (r->o->kind != RESOURCE__KIND__NETWORK || !starts_with(r->o->name, DB_PREFIX))
        return false;
    for (const struct resource *each = NULL; (each = store_next_resource(s, each)) != NULL;) {
        if (!starts_with(each->o->name, DB_ATTACHMENT_PREFIX))
            continue;
        const char *stack = each->o->name + strlen(DB_ATTACHMENT_PREFIX);
        if (scope_has_stack(scope, stack) && db_network_of(s, stack) == r)
            return true;
    }
    return false;
}
