/* dnat.h - `table inet swarm_publish`, which routes published ports to containers:
 *
 *     map ports4 { type inet_proto . inet_service : ipv4_addr . inet_service }
 *     map ports6 { type inet_proto . inet_service : ipv6_addr . inet_service }
 *     map addr_ports4 { type ipv4_addr . inet_proto . inet_service : ipv4_addr . inet_service }
 *     map addr_ports6 { type ipv6_addr . inet_proto . inet_service : ipv6_addr . inet_service }
 *
 *     chain prerouting { type nat hook prerouting priority dstnat
 *         fib daddr type local jump publish
 *     }
 *     chain output { type nat hook output priority dstnat
 *         fib daddr type local jump publish
 *     }
 *     chain publish {
 *         dnat ip to ip daddr . meta l4proto . th dport map @addr_ports4
 *         dnat ip to meta l4proto . th dport map @ports4
 *         ip6 daddr ::1 accept                  the kernel does not forward these three,
 *         ip6 saddr ::1 accept                  so they are left to proxy.h
 *         ip6 saddr fe80::/10 accept
 *         dnat ip6 to ip6 daddr . meta l4proto . th dport map @addr_ports6
 *         dnat ip6 to meta l4proto . th dport map @ports6
 *     }
 *
 * and the sets and chains of clients.h. A port is a map element, never a rule. Forwarding and
 * masquerading are up to the rules of the container's bridge. Blocks; network thread only. */
#ifndef AGENT_NETWORK_DNAT_H
#define AGENT_NETWORK_DNAT_H

#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/ports/publication.h"

#define DNAT_TABLE       "swarm_publish"
#define DNAT_PORTS4      "ports4"
#define DNAT_ADDR_PORTS4 "addr_ports4"

/* Makes the table match `all`, a map of publications, in one transaction; writes nothing if it
 * does already. `n` is open on DNAT_TABLE; `bridge` is the default bridge. */
int dnat_ensure(struct nft *n, const char *bridge, const struct map *all, struct err *e);

/* Removes the elements of `old` and adds those of `added` in one transaction; either may be NULL.
 * Fails if an element of `old` is missing. */
int dnat_replace(struct nft *n, const struct publication *old, const struct publication *added,
                 struct err *e);

#endif
