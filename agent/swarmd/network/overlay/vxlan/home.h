/* home.h - this host's own place on the ingress network: an address on its bridge, from where it
 * leads clients to tasks. */
#ifndef AGENT_NETWORK_OVERLAY_HOME_H
#define AGENT_NETWORK_OVERLAY_HOME_H

#include <stdbool.h>

#include "common/err.h"

struct device_home;
struct rtnl;
struct rtnl_link;

/* Gives the bridge these addresses and a route to each subnet, and takes other addresses from it.
 * Its MAC comes first, for it costs it its neighbours: see ensure_bridge(). Blocks for round trips
 * to the kernel. */
int home_ensure(struct rtnl *r, const struct rtnl_link *bridge, const struct device_home *home,
                bool has_ipv6, struct err *e);

#endif
