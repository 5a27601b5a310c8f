/* held_port.h - a port of this host, for a service: held against its programs, or theirs.
 *
 *     everywhere          one socket holds it on all addresses
 *     at some addresses   one for each: of a service that is to listen there alone; or a program
 *                         listens on loopback, and keeps that */
#ifndef AGENT_NETWORK_OVERLAY_HELD_PORT_H
#define AGENT_NETWORK_OVERLAY_HELD_PORT_H

#include <stdbool.h>
#include <stddef.h>

#include "common/ip.h"

struct ingress_port;

/* Zeroed: not ours. */
struct held_port {
    bool is_everywhere;
    struct ip *at; /* else at these, sorted; there may be none */
    int *fds;      /* that hold it; -1: SCTP */
    size_t n;
    char *why; /* it cannot be had; NULL: it can */
};
void held_port_done(struct held_port *h);

/* Can it be had now? One that we have stays ours; of one that is not everywhere the addresses may
 * be others than before. Logs when the answer is another. Ports by which the host itself is reached
 * never can, also while nobody listens on them. */
bool held_port_get(struct held_port *h, const struct ingress_port *p);

#endif
