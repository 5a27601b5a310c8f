/* valid.h - is an operation, or an object of a snapshot, well-formed by itself?
 *
 * An entry comes from one of our own managers; what is malformed here is a bug there, which costs
 * the change (a verdict), not every manager that applies it. */
#ifndef MANAGER_STORE_VALID_H
#define MANAGER_STORE_VALID_H

#include <stdbool.h>

#include "proto/change.pb-c.h"

bool operation_is_valid(const Operation *op);
bool node_is_valid(const Node *n);
bool task_status_is_valid(const TaskStatus *s); /* state, protocols and modes are known ones */
bool service_is_valid(const Service *svc);
bool resource_is_valid(const Resource *r);
bool id_field_is_valid(ProtobufCBinaryData field); /* 16 bytes, not all zero */

#endif
