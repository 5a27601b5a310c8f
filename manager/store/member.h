/* member.h - which tasks are members of a cluster, such as etcd's, and not interchangeable.
 *
 * A member is known by a hostname or a written volume of its own:
 *
 *     each task of a service   a template gives each slot or node another hostname or volume
 *     a service's only task    it has a hostname or a volume, and never runs beside its successor
 *
 * A member keeps its address (store/slot_address.h), finds its peers before they are healthy
 * (endpoints/hostnames.h), and is placed apart from them (scheduler/peers.h).
 *
 * The store applies this rule, so changing it needs a new feature level. Pure. */
#ifndef MANAGER_STORE_MEMBER_H
#define MANAGER_STORE_MEMBER_H

#include <stdbool.h>

#include "proto/objects.pb-c.h"

bool spec_has_members(const ServiceSpec *spec);
/* Is it one member, whose peers are other services? */
bool spec_is_single_member(const ServiceSpec *spec);

/* Equal for the services of one stack that run the same image repository; never 0. */
uint64_t member_group(const ServiceSpec *spec);

#endif
