/* bridge.h - the bridge, its containers and its rules: what the network thread does, one call at a
 * time.
 *
 * Every call blocks for some round trips to the kernel. One thread at a time may call, and it must
 * be in the network namespace in which bridge_open() was called; it enters those of containers and
 * comes back (or the process stops: a thread that is lost in a container's namespace would work on
 * the wrong host). The slow ends of changes (an fsync, the deletion of interfaces) are left to
 * bridge_settle(), so that many share one: whoever tells others of a change settles first. */
#ifndef AGENT_NETWORK_BRIDGE_H
#define AGENT_NETWORK_BRIDGE_H

#include "agent/swarmd/network/bridge/ledger.h"
#include "agent/swarmd/network/network.h"

#define BRIDGE_DEFAULT     "swarm0"
#define BRIDGE_VETH_PREFIX "swv-" /* its ports are called so, and the address in hex */

struct bridge;

int bridge_open(struct bridge **ret, const struct network_options *options, struct err *e);
void bridge_free(struct bridge *b); /* leaves the kernel's side as it is */

/* As network_attach(). Undoes all it did when it fails. */
int bridge_attach(struct bridge *b, const char *id, const char *ifname,
                  const struct endpoint_settings *settings, int netns_fd, struct err *e);
int bridge_set_peers(struct bridge *b, const char *id, const struct network_peers *peers,
                     struct err *e);
int bridge_detach(struct bridge *b, const char *id, struct err *e);
/* The same for a container that has ended. bridge_settle() leaves its interface, which goes with
 * its namespace (rtnl_link_doom() says why), or else with the next check. */
int bridge_release(struct bridge *b, const char *id, struct err *e);
int bridge_reconcile(struct bridge *b, const struct network_live *live, size_t n, struct err *e);
/* Has somebody changed what is ours, or got the host another way out? Writes what differs alone. */
int bridge_check(struct bridge *b, struct err *e);

/* Ends a run of changes: deletes the interfaces that were detached, waits until those that were
 * attached carry packets (some 0.1 ms), and writes the state if it has changed. */
int bridge_settle(struct bridge *b, struct err *e);

bool bridge_has_link(const struct bridge *b, const char *name); /* itself, or a port */
struct in_addr bridge_gateway(const struct bridge *b); /* the bridge's own; never changes */
unsigned bridge_prefix(const struct bridge *b);        /* of its subnet; likewise */
unsigned bridge_mtu(const struct bridge *b);
const struct ledger *bridge_records(const struct bridge *b);
void bridge_describe(const struct bridge *b, const struct ledger_record *r,
                     struct network_attachment *ret);

#endif
