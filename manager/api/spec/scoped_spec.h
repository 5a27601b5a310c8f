/* scoped_spec.h - what a caller with a scope may create, and what its specs may refer to.
 *
 * What it creates carries the label of one of its stacks, and a name that begins with STACK_. So it
 * can neither take a name that another stack is going to use, nor learn from a conflict which names
 * exist. Without a scope all of these return 0 at once. */
#ifndef MANAGER_API_SPEC_SCOPED_SPEC_H
#define MANAGER_API_SPEC_SCOPED_SPEC_H

#include <jansson.h>

#include "manager/store/store.h"

struct request;

/* The service's stack and name, its labels and confinement, and its networks, secrets, configs and
 * volumes. A field of a spec that refers to another object must be checked here. `wanted` is NULL,
 * or the document (stacks/stack.h) that the spec is part of: its objects need not exist yet. */
int scoped_check_spec(const struct request *q, const ServiceSpec *spec, const json_t *wanted,
                      struct err *e);
/* A network, secret or config that is to be created, or to get other labels or data. */
int scoped_check_resource(const struct request *q, const Resource *o, struct err *e);
/* The stacks and names of everything in such a document, but not the rest of its specs. */
int scoped_check_wanted(const struct request *q, const json_t *wanted, struct err *e);

/* ERR_DENIED if the caller may see `o` but not change it. */
int scoped_check_owner(const struct request *q, const Resource *o, struct err *e);
/* ERR_PRECONDITION, without names, if a service that the caller may not see uses a version of `o`.
 */
int scoped_check_users(const struct request *q, const Resource *o, struct err *e);

#endif
