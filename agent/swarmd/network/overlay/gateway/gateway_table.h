/* gateway_table.h - NAT and isolation of the user-defined bridge networks, as nft would print it.
 * GROUP is the interface group that all their bridges have.
 *
 * table inet swarm_bridges {
 *     set bridges  { type ifname }               all of them: for agent/swarmd/network/firewall
 *     set same     { type ifname . ifname }      each paired with itself
 *     set icc      { type ifname . ifname }      the same, unless enable_icc=false
 *     set internal { type ifname }
 *     set direct   { type ifname }               reachable from outside without NAT, in some way
 *     set trusted  { type ifname . ifname }      trusted_host_interfaces, each with its bridge
 *     set masquerade4, isolated4, unprotected4, routed4 { type ifname }       and each for IPv6
 *     map source4  { type ifname : ipv4_addr }   host_ipv4
 *     set open4    { type ipv4_addr . inet_proto . inet_service }    published container ports
 *
 *     chain raw { type filter hook prerouting priority raw
 *         iifgroup != GROUP accept
 *         meta l4proto esp drop                              these two: as in bridge/rules.h
 *         icmp type destination-unreachable icmp code 4 @th,136,8 != 6 drop
 *     }
 *     chain input { type filter hook input priority filter
 *         iifgroup != GROUP accept
 *         meta nfproto ipv4 iifname @isolated4 drop
 *     }
 *     chain forward { type filter hook forward priority filter
 *         iifgroup != GROUP oifgroup != GROUP accept
 *         iifname . oifname @icc accept                      with br_netfilter, or between subnets
 *         iifname @internal drop
 *         oifname @internal drop
 *         oifgroup != GROUP accept
 *         ct state established,related accept
 *         ct status dnat accept                              published ports
 *         oifname != @direct drop
 *         iifname . oifname @same drop
 *         meta nfproto ipv4 oifname @unprotected4 accept
 *         meta nfproto ipv4 oifname @routed4 meta l4proto icmp accept
 *         oifname @routed4 ip daddr . meta l4proto . th dport @open4 accept
 *         iifname . oifname @trusted ip daddr . meta l4proto . th dport @open4 accept
 *         drop
 *     }
 *     chain postrouting { type nat hook postrouting priority srcnat
 *         oifgroup GROUP ip saddr 127.0.0.0/8 masquerade     a published port, called on loopback
 *         iifgroup != GROUP accept
 *         iifname . oifname @same ct status dnat masquerade  hairpin
 *         iifname . oifname @same accept
 *         meta nfproto ipv4 snat ip to iifname map @source4
 *         meta nfproto ipv4 iifname @masquerade4 masquerade
 *     }
 *     chain no_router { type filter hook forward priority filter
 *         ...                                                rules_no_router(): IPv6
 *     }
 * }
 *
 * Every rule for IPv4 has a twin for IPv6, except that for loopback. A network adds elements, never
 * rules. The host's loopback services are closed by bridge/rules.h, for all interfaces; spoofing
 * and VXLAN are stopped on the bridge itself (vxlan/guard.h). */
#ifndef AGENT_NETWORK_OVERLAY_GATEWAY_TABLE_H
#define AGENT_NETWORK_OVERLAY_GATEWAY_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/ip.h"
#include "proto/objects.pb-c.h"

#define GATEWAY_TABLE        "swarm_bridges"
#define GATEWAY_SET_BRIDGES  "bridges"
#define GATEWAY_SET_INTERNAL "internal"
#define GATEWAY_SET_DIRECT   "direct"

struct nft;

/* A published port, at the container's own address. */
struct gateway_port {
    struct ip ip;
    uint8_t proto;
    uint16_t port;
};

/* One bridge network. */
struct gateway {
    const Network *network;
    const char *bridge;
    unsigned bridge_index;
    bool has_ipv6; /* the network has it, and this host can do it */
    const struct gateway_port *ports;
    size_t n_ports;
};

/* `n` is open on GATEWAY_TABLE. One transaction; none if the kernel has exactly this. */
int gateway_table_ensure(struct nft *n, const struct gateway *all, size_t n_all,
                         bool is_no_ipv6_router, struct err *e);
int gateway_table_remove(struct nft *n, struct err *e);

/* What a network's options mean. `family` is AF_INET or AF_INET6. */
bool gateway_masquerades(const Network *n, int family);
bool gateway_is_isolated(const Network *n, int family);
/* Others than this host can reach published ports at the containers' addresses: `ports` counts. */
bool gateway_routes_ports(const Network *n);

#endif
