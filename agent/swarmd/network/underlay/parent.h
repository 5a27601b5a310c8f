/* parent.h - the host's interface under a macvlan or ipvlan network.
 *
 * "eth0" must exist. "eth0.10" is created as VLAN 10 of eth0 unless it exists, and a network
 * without a parent gets a dummy interface. Those that swarmd has created are in an interface group
 * of their own, so no file has to say which it may delete.
 *
 * Blocks; overlay thread only. `r` is a socket of the host's namespace. */
#ifndef AGENT_NETWORK_UNDERLAY_PARENT_H
#define AGENT_NETWORK_UNDERLAY_PARENT_H

#include "agent/swarmd/network/netlink/rtnl.h"
#include "proto/objects.pb-c.h"

/* Finds or creates it. */
int parent_ensure(struct rtnl *r, const Underlay *u, struct rtnl_link *ret, struct err *e);

/* Deletes those that swarmd has created and that are not among `wanted`, which ends with NULL. */
int parent_sweep(struct rtnl *r, char *const *wanted, struct err *e);

#endif
