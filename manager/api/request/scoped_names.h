/* scoped_names.h - which names, and so which volumes, belong to the stacks of a scope.
 *
 * The store has no labels of volumes, so a volume belongs to a stack by its name, STACK_NAME. A
 * stack's name may contain '_' too. Where both `shop` and `shop_eu` exist, shop_eu_data is the
 * longer one's, unless a service of the other declares that volume; if both do, it is of both.
 * A stack exists while it has a service, or a token or an OIDC rule names it. Without a scope
 * everything is true. */
#ifndef MANAGER_API_REQUEST_SCOPED_NAMES_H
#define MANAGER_API_REQUEST_SCOPED_NAMES_H

#include "common/api/scope.h"
#include "manager/store/store.h"

bool scoped_owns_name(const struct scope *scope, const struct store *s, const char *name);
bool scoped_owns_volume(const struct scope *scope, const struct store *s, const char *name);
/* `source` is that of a volume mount of `service`, and may be a template. */
bool scoped_may_mount(const struct scope *scope, const struct store *s, const char *service,
                      const char *source);
/* Does a service that the caller may not see mount the volume? False without a scope. */
bool scoped_volume_has_other_users(const struct scope *scope, const struct store *s,
                                   const char *name);

#endif
