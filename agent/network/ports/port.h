/* port.h - holding a published port against the programs of the host.
 *
 * Traffic to a published port is redirected before it meets any socket; a server on the same port
 * would run and never be reached. So the port is held by a socket of ours that never answers.
 * Blocks (binds, and reads /proc when refused); network thread only. */
#ifndef AGENT_NETWORK_PORT_H
#define AGENT_NETWORK_PORT_H

#include <netinet/in.h>
#include <stdint.h>

#include "common/err.h"
#include "common/ip.h"

/* Port numbers are in host byte order. On success *ret_fd is a socket to be closed when the port
 * is given back. ERR_EXISTS: "port 8080/tcp is in use on this host by nginx (pid 812)", the program
 * only where /proc shows it. */
int port_hold(uint8_t proto, struct in_addr addr, uint16_t port, int *ret_fd, struct err *e);
int port_hold_at(uint8_t proto, struct ip ip, uint16_t port, int *ret_fd, struct err *e);
/* The same on every address of this host, those of IPv6 too. */
int port_hold_everywhere(uint8_t proto, uint16_t port, int *ret_fd, struct err *e);

const char *port_proto_name(uint8_t proto); /* "tcp", "udp" */

#endif
