/* shared.h - protobuf objects that the state and frozen views hold together, and the TaskSpecs and
 * bound ports that tasks share.
 *
 * Counted, and counted on the store's thread only. An object that somebody else holds too is copied
 * before it is changed. */
#ifndef MANAGER_STORE_SHARED_H
#define MANAGER_STORE_SHARED_H

#include "manager/store/objects/objects.h"

struct shared {
    uint32_t refs;
    ProtobufCMessage *o;
};

struct shared *shared_new(void *take);
struct shared *shared_ref(struct shared *sh);
void shared_unref(struct shared *sh); /* NULL is fine */
/* The object for changing: its only holder is `*sh`, a copy if need be. */
void *shared_edit(struct shared **sh);

struct spec_version *spec_version_new(struct id service_id, uint64_t version, TaskSpec *take);
struct spec_version *spec_version_ref(const struct spec_version *v);
void spec_version_unref(const struct spec_version *v);
bool task_spec_equal(const TaskSpec *a, const TaskSpec *b);

/* NULL if there are none. Copies. */
struct bound_ports *bound_ports_new(PortConfig *const *ports, size_t n);
struct bound_ports *bound_ports_ref(const struct bound_ports *p); /* NULL is fine, here and below */
void bound_ports_unref(const struct bound_ports *p);

#endif
