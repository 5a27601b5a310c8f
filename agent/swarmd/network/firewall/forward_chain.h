/* forward_chain.h - our chain in the `filter` table of iptables, and the jump to it from FORWARD.
 *
 *     -A FORWARD -j DOCKER-USER             the administrator's rules come first
 *     -A FORWARD -s 192.0.2.7 -j DROP
 *     -A FORWARD -j SWARM-FORWARD
 *     -A FORWARD -j REJECT                  the default deny, or the policy DROP
 *
 * An accept in our own nftables table does not overrule a drop in another table, so the accept has
 * to be in the table that drops. A table without a default deny gets no chain. A DOCKER-USER that
 * has rules gets its jump if that is missing. Pure. */
#ifndef AGENT_NETWORK_FIREWALL_FORWARD_CHAIN_H
#define AGENT_NETWORK_FIREWALL_FORWARD_CHAIN_H

#define FORWARD_CHAIN "SWARM-FORWARD"

struct ruleset;
struct traffic;

/* Returns the input for `iptables-restore --noflush` that puts chain and jump into place, for the
 * caller to free, or NULL if nothing has to change. */
char *forward_chain_plan(const struct ruleset *t, const struct traffic *traffic);

#endif
