/* port.h - holding a published port against the programs of the host.
 *
 * Traffic to a published port is redirected before it meets any socket; a server on the same port
 * would run and never be reached. So the port is held by a socket of ours, which never answers
 * unless proxy.h serves it. Blocks (binds, and reads /proc when refused); network thread only. */
#ifndef AGENT_NETWORK_PORT_H
#define AGENT_NETWORK_PORT_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "common/ip.h"

/* Port numbers are in host byte order. On success *ret_fd is a socket to be closed when the port
 * is given back. ERR_EXISTS: "port 8080/tcp is in use on this host by nginx (pid 812)", the program
 * only where /proc shows it. */
int port_hold_at(uint8_t proto, struct ip ip, uint16_t port, int *ret_fd, struct err *e);
/* The same on every address of this host, those of IPv6 too. */
int port_hold_everywhere(uint8_t proto, uint16_t port, int *ret_fd, struct err *e);

/* The same for a container's port. An `ip` of none is every address of both families, :: those of
 * IPv6 alone. If port_is_proxied(), the socket is non-blocking and ready for proxy_serve().
 * ERR_LIMIT: swarmd has too few descriptors left. */
int port_reserve(uint8_t proto, struct ip ip, uint16_t port, int *ret_fd, struct err *e);
bool port_is_proxied(uint8_t proto, struct ip ip);
bool port_host_has_ipv6(void); /* in its kernel, and not disabled */

/* Whether `fd`, which was just opened, leaves enough descriptors for the rest of swarmd. */
bool port_can_spare(int fd);

const char *port_proto_name(uint8_t proto); /* "tcp", "udp", "sctp" */
bool port_proto_parse(const char *name, uint8_t *ret);

#endif
