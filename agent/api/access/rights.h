/* rights.h - role × route: the one table that says what a client with a certificate may ask for.
 *
 * What is not in it is refused, to an admin too: a new route is closed to the network until
 * somebody has thought about it. docs/remote-access.md prints the table, and a test keeps the two
 * equal. Who comes by the unix socket is not asked. Pure. */
#ifndef AGENT_API_RIGHTS_H
#define AGENT_API_RIGHTS_H

#include <stddef.h>

#include "common/api/role.h"
#include "common/err.h"

struct right {
    const char *method;
    const char *pattern; /* as in route.h */
    enum role least;
    const char *action; /* its name in the audit log; NULL: it changes nothing worth a line */
};

extern const struct right rights[]; /* ends with a NULL method */

/* NULL if there is none. `path` has no version prefix; *ret_object (the caller's, never NULL) is
 * what the star stood for. */
const struct right *rights_find(const char *method, const char *path, char **ret_object);

/* 0, or ERR_DENIED with the role that it would take. `right` is what rights_find() gave. */
int rights_check(const struct right *right, enum role role, struct err *e);

#endif
