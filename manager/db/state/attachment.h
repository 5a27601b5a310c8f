/* attachment.h - which database a stack may reach.
 *
 * `swarm db attach` stores a config that is named after the stack and belongs to no stack. So a
 * token with a scope can neither make nor change an attachment. */
#ifndef MANAGER_DB_STATE_ATTACHMENT_H
#define MANAGER_DB_STATE_ATTACHMENT_H

#include "manager/store/store.h"
#include "model/api/scope.h"

/* The network of the stack's database; NULL if it has none. */
const struct resource *db_network_of(const struct store *s, const char *stack);

/* The service that answers as the stack's database; NULL if there is none. */
const struct service *db_service_of(const struct store *s, const char *stack);

/* Whether `r` is the network of the database of a stack in `scope`. */
bool db_network_is_in_scope(const struct store *s, const struct resource *r,
                            const struct scope *scope);

#endif
