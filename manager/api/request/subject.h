/* subject.h - tells swarmd's audit log which object a request is about. A client names it by an id
 * or a part of one, or in a body that swarmd does not read. */
#ifndef MANAGER_API_SUBJECT_H
#define MANAGER_API_SUBJECT_H

#include "proto/change.pb-c.h"

struct request;

/* Puts API_OBJECT_HEADER and API_OBJECT_ID_HEADER on the answer, and AUDIT_STACK_HEADER if the
 * store has the object in a stack. `id` may be empty. */
void subject_set(const struct request *q, const char *name, ProtobufCBinaryData id);
/* Names in AUDIT_DETAIL_HEADER what the request was refused for: "volume=bank_data". */
void subject_set_reference(const struct request *q, const char *kind, const char *name);
/* As subject_set() for the first service, node or resource that `c` puts or removes, if any. */
void subject_of_change(struct request *q, const Change *c);
/* The same for the service or resource that has the request's id, if any: of a repeat. */
void subject_of_made(struct request *q);

#endif
