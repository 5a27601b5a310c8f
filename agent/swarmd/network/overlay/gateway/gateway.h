/* gateway.h - this host as the gateway of its bridge networks.
 *
 *     container eth0 172.18.0.2      container eth0 172.18.0.3
 *        sl000001-000002                sl000001-000003
 *     ----+-------- slb000001 172.18.0.1 ----+----        the bridge: vxlan/device.h
 *                       |                                 NAT and isolation: gateway_table.h
 *               the host's other interfaces
 *
 * Blocks for round trips to the kernel; overlay thread only. */
#ifndef AGENT_NETWORK_OVERLAY_GATEWAY_H
#define AGENT_NETWORK_OVERLAY_GATEWAY_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/swarmd/network/overlay/gateway/gateway_table.h"
#include "common/err.h"

struct gateways;
struct member;
struct rtnl;

/* For the network namespace of the calling thread. `state_dir` is that of ingress.h, with which it
 * shares the note that swarmd has enabled IPv6 forwarding. */
int gateways_open(struct gateways **ret, const char *state_dir, struct err *e);
void gateways_free(struct gateways *g); /* leaves everything in the kernel */

/* Writes the rules for exactly these networks, unless the kernel has them. Then enables IPv6
 * forwarding if one of them needs it. */
int gateways_ensure_rules(struct gateways *g, const struct gateway *all, size_t n, struct err *e);
/* After the rules had to be repaired: removes the flows that began without NAT meanwhile, which a
 * container that keeps sending would keep alive. */
int gateways_flush_unmasqueraded(struct gateways *g, const struct gateway *all, size_t n,
                                 struct err *e);
/* How many times gateways_ensure_rules() has written. */
uint32_t gateways_commits(const struct gateways *g);

/* The gateway addresses and sysctls of one bridge; only safe once its rules are in force. */
int gateway_ensure_bridge(struct rtnl *r, const struct gateway *g, struct err *e);
/* Removes every other address from it: the bridge may be left over from a removed network. */
int gateway_remove_stale_addresses(struct rtnl *r, const struct gateway *g, struct err *e);
/* For a container that has just been connected: returns when the host can send to it. */
int gateway_admit(struct rtnl *r, const struct gateway *g, const struct member *m, struct err *e);

#endif
