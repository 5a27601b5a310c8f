/* announce.h - tells a LAN which MAC an address has now: a gratuitous ARP request (RFC 5227, 2.3)
 * or an unsolicited neighbour advertisement (RFC 4861, 7.2.6). Without it a router that knew the
 * address on another host would send there until its cache entry expires. */
#ifndef AGENT_NETWORK_UNDERLAY_ANNOUNCE_H
#define AGENT_NETWORK_UNDERLAY_ANNOUNCE_H

#include "agent/swarmd/network/netlink/rtnl.h"

/* From `link`, which is up and in the namespace that the thread is in. Does not block. */
int announce(const struct rtnl_link *link, struct ip address, struct err *e);

#endif
