/* generic.h - generic resources: things of a host that only its owner knows (licences, slots of a
 * card), which are counted so that no more tasks go there than it has of them. Pure.
 *
 * A node says what it has (`--node-generic-resource licence=2`), a service what each task needs.
 * Nothing is handed over: a container learns how many are its own, in DOCKER_RESOURCE_LICENCE. So
 * no node has resources with names (`gpu=UUID`), and a task that asks for one by name waits. */
#ifndef PROTO_GENERIC_H
#define PROTO_GENERIC_H

#include <jansson.h>

#include "common/err.h"
#include "proto/objects.pb-c.h"

#define GENERIC_KINDS_MAX      32 /* of a node, and of a task */
#define GENERIC_KIND_BYTES_MAX 128
#define GENERIC_COUNT_MAX      (INT64_C(1) << 50) /* sums stay numbers */

/* Adds "licence=2" to `to`, on the heap. 1: it is one with a name, and was left out. */
int generic_add_text(Resources *to, const char *text, struct err *e);
/* Adds the member GenericResources of `j`; as spec_json.h reads. */
int generic_read(const json_t *j, Resources *to, struct err *e);
/* ERR_INVALID: too many, a count out of range, a kind twice or unfit for a variable's name. */
int generic_check(const Resources *r, struct err *e);
/* Frees what the two above have added. */
void generic_clear(Resources *r);

/* Docker's GenericResources; NULL if there are none, or `r` is NULL. */
json_t *generic_json(const Resources *r);
/* "DOCKER_RESOURCE_LICENCE=2": the caller's to free. */
char *generic_variable(const GenericResource *g);

#endif
