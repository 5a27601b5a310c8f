/* flows.h - ends what a container has going with addresses that are nobody's any more.
 *
 * A task that is gone says no goodbye: who reads from it would wait for ever, and a UDP client
 * would keep his way to it for as long as he sends. The kernel's list of flows knows which task is
 * behind a virtual address; but it is one list for all containers of the host, reading it takes
 * milliseconds, and most containers never had to do with that task. So rules note the tail of every
 * address that a flow begins with or comes from (RULE_TAIL_BITS, in a set), and the list is read
 * only by whom it concerns.
 *
 *     task gone ──► tail noted? ──no──► done, in some 20 µs
 *                       └─yes─► each flow with it: TCP socket ended, flow forgotten
 *
 * What is forgotten begins anew with its next packet: a UDP client gets another task, a TCP packet
 * a reset. Blocks for round trips to the kernel. */
#ifndef AGENT_NETWORK_OVERLAY_FLOWS_H
#define AGENT_NETWORK_OVERLAY_FLOWS_H

#include <stddef.h>

#include "agent/swarmd/network/netlink/conntrack.h"
#include "common/err.h"
#include "common/ip.h"

struct flows;
struct nft;

/* Speaks of the network namespace of the calling thread, as `nft` does, which is borrowed. */
int flows_open(struct flows **ret, struct nft *nft, struct err *e);
void flows_free(struct flows *f);

/* The table was made anew, and the tails that it had noted are lost. */
void flows_lost_tails(struct flows *f);

/* Ends the flows with any of these addresses. */
int flows_end(struct flows *f, const struct ip *gone, size_t n, enum conntrack_scope scope,
              struct err *e);

#endif
