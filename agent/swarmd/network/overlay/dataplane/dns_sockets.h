/* dns_sockets.h - where a container's name server listens: 127.0.0.11 in its own network namespace,
 * UDP and TCP on the same port.
 *
 * Not port 53: a program in the container may want that on every address. balancer.h redirects. */
#ifndef AGENT_NETWORK_OVERLAY_DNS_SOCKETS_H
#define AGENT_NETWORK_OVERLAY_DNS_SOCKETS_H

#include <stdint.h>

#include "common/err.h"

/* Opens both, the second listening; enters the namespace and comes back to `home_fd`. */
int dns_sockets_open(int netns_fd, int home_fd, int *ret_udp, int *ret_tcp, struct err *e);
/* The port of sockets that were kept; 0 if they are none. */
uint16_t dns_sockets_port(int udp_fd);

#endif
