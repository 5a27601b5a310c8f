/* bridge_port.h - a container's port on the bridge: it leads to the host and, between members of
 * the network `bridge`, to each other. The container speaks there under its own MAC and address, or
 * not at all.
 *
 * So none gets what is another's: his answers, or his place in the host's neighbour table. As nft
 * would print it:
 *
 *     table bridge swarm_ports {
 *         set sources { type ifname . ether_addr . ipv4_addr; elements = { "swv-ac1e0002" . ... } }
 *         chain prerouting { type filter hook prerouting priority filter
 *             iifname != "swv-*" accept
 *             meta protocol ip iifname . ether saddr . ip saddr @sources accept
 *             meta protocol arp iifname . ether saddr . arp saddr ip @sources
 *                               iifname . arp saddr ether . arp saddr ip @sources accept
 *             drop
 *         }
 *         set members { type ifname }                   on the network `bridge`
 *         set links { type ifname . ifname . inet_proto . inet_service }
 *         chain forward { type filter hook forward priority filter
 *             iifname != "swv-*" accept
 *             iifname != @members drop
 *             oifname != @members drop
 *             meta protocol arp accept                  from here on only with icc=false
 *             iifname . oifname . meta l4proto . th dport @links accept
 *             oifname . iifname . meta l4proto . th sport @links accept
 *             drop
 *         }
 *         chain input { type filter hook input priority filter
 *             iifname "swv-*" ether daddr 01:80:c2:00:00:00/40 drop
 *         }
 *     }
 *
 * Frames to 01:80:c2:00:00:0X, which a bridge does not pass on, come by `input` alone.
 *
 * `n` is any socket of nft.h. Blocks for some round trips; network thread only. */
#ifndef AGENT_NETWORK_BRIDGE_PORT_H
#define AGENT_NETWORK_BRIDGE_PORT_H

#include <net/if.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

struct ledger;
struct ledger_record;
struct nft;
struct rtnl;

/* The name says whose port it is, so that reconciling needs no other memory. */
void bridge_port_name(uint32_t addr, char ret[IFNAMSIZ]);
bool bridge_port_parse(const char *name, uint32_t *ret_addr);

/* The table, with the containers of all records, in one transaction; none if it is so already. */
int bridge_port_rules(struct nft *n, const struct ledger *rs, bool no_icc, struct err *e);
/* Interface `index` becomes the container's port: before it is up. One that is set already stays as
 * it is, and works on. */
int bridge_port_set(struct rtnl *r, struct nft *n, unsigned bridge_index, unsigned index,
                    const struct ledger_record *rec, struct err *e);
/* Nothing passes any more; one that was not set is no error. The interface is the caller's. */
int bridge_port_unset(struct nft *n, const struct ledger_record *rec, struct err *e);

#endif
