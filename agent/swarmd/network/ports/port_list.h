/* port_list.h - a container's published ports, and the addresses that they route to. */
#ifndef AGENT_NETWORK_PORT_LIST_H
#define AGENT_NETWORK_PORT_LIST_H

#include <stddef.h>
#include <stdint.h>

#include "agent/swarmd/network/ports/clients.h"
#include "common/ip.h"

#define NETWORK_PORTS_MAX       131070 /* per container: every port of TCP and of UDP */
#define NETWORK_AUTO_PORT_FIRST 32768
#define NETWORK_AUTO_PORT_LAST  60999

struct network_port {
    uint8_t proto; /* IPPROTO_TCP, IPPROTO_UDP or IPPROTO_SCTP */
    /* 0.0.0.0 and :: are every address of one family. None: in a request, the default address
     * (port_target.host_ip); once published, every address of both families. */
    struct ip host_ip;
    uint16_t host_port;      /* 0: picked from NETWORK_AUTO_PORT_FIRST.._LAST */
    uint16_t host_port_last; /* not 0: picked from host_port..host_port_last */
    uint16_t container_port;
    const struct clients *clients; /* who may connect; NULL: everybody */
};

/* Zeroed: empty. Owns the `clients` of its ports. */
struct port_list {
    struct network_port *v;
    size_t n;
};

void port_list_add(struct port_list *l, const struct network_port *p); /* copies */
struct port_list port_list_copy(const struct network_port *v, size_t n);
void port_list_done(struct port_list *l);

/* The container's endpoint on one of this host's bridges. */
struct port_target {
    struct ip ip, ip6; /* one of them may be none */
    struct ip host_ip; /* for ports without one; none or 0.0.0.0: every address of both families */
};

#endif
