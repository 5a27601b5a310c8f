/* host_destinations.h - what the host reaches by a route of its own or as a name server. A new
 * network on one of these addresses would cut the host off from it. */
#ifndef AGENT_NETWORK_OVERLAY_GATEWAY_HOST_DESTINATIONS_H
#define AGENT_NETWORK_OVERLAY_GATEWAY_HOST_DESTINATIONS_H

#include "common/err.h"
#include "common/ip.h"

/* `resolv_conf` is the text of the host's file, or NULL. The caller frees the array. One round trip
 * to the kernel, like ip_local_addresses(). */
int host_destinations(const char *resolv_conf, struct cidr **ret, size_t *ret_n, struct err *e);

#endif
