/* knock.h - a connection to a port of the network namespace that we are in.
 *
 * A server may listen on all addresses, on loopback alone, on one interface, on IPv4 or IPv6: so
 * they are tried in turn, 127.0.0.1 and ::1 first. Blocks. */
#ifndef AGENT_PROBE_KNOCK_H
#define AGENT_PROBE_KNOCK_H

#include <netinet/in.h>
#include <stdbool.h>

#include "common/err.h"

struct knock {
    uint16_t port;
    bool is_published;                /* loopback does not count */
    uint32_t patience_ms;             /* so long it is tried again */
    char where[INET6_ADDRSTRLEN + 8]; /* who has answered: "[::1]:80" */
};

/* The connection's descriptor, or less than 0. */
int knock(struct knock *k, struct err *e);

#endif
