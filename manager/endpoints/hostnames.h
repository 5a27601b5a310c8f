/* hostnames.h - the hostnames that go into endpoint rows.
 *
 * The leader expands a service's hostname template as the task's agent does, so that other nodes
 * need no spec to resolve it. A hostname that is not a valid DNS name is left out. Pure. */
#ifndef MANAGER_ENDPOINTS_HOSTNAMES_H
#define MANAGER_ENDPOINTS_HOSTNAMES_H

#include "manager/store/store.h"

#define HOSTNAMES_MAX 64 /* in one row */

struct hostnames {
    char *list[HOSTNAMES_MAX];
    size_t n;
};
void hostnames_done(struct hostnames *h);

/* For TaskRow.hostnames: the hostname, the same with the domain name, and once the task starts its
 * container's short ID, which is the default hostname, and in a project its name under Compose. */
void hostnames_of_task(const struct store *s, const struct task *t, struct hostnames *ret);

/* For ServiceRow.hostnames: those that do not depend on a task's ID or node, for the first slots.
 * None for a service outside a stack. */
void hostnames_of_service(const struct service *svc, struct hostnames *ret);

/* For ServiceRow.stack; "" if it is in none. Borrowed from the service. */
const char *hostnames_stack(const struct service *svc);

/* For ServiceRow.peer_group. */
uint64_t hostnames_peer_group(const struct service *svc);

#endif
