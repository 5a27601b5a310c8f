/* local_subnet.h - the addresses of a network of this host: which it gets, and which a container
 * gets of them. Pure. */
#ifndef AGENT_STANDALONE_LOCAL_SUBNET_H
#define AGENT_STANDALONE_LOCAL_SUBNET_H

#include "agent/network/overlay/table/numbers.h"
#include "common/ip.h"
#include "proto/standalone.pb-c.h"

/* What is there already. */
struct local_ground {
    LocalNetwork *const *networks;
    size_t n_networks;
    const struct local_address *addresses; /* the host's own */
    size_t n_addresses;
};

/* Fills in what is open: a subnet of Docker's pools (172.18.0.0/16 ..., then 192.168.0.0/20 ...),
 * gateways, the number in its interfaces' names. ERR_DENIED: a subnet overlaps with one that is
 * there; ERR_INVALID: the pools have none left. */
int local_subnet_complete(Network *n, const struct local_ground *g, struct err *e);

/* The number of the address `asked`, or with "" the lowest that is free. ERR_EXISTS: it is taken;
 * ERR_INVALID: nobody can have it; ERR_LIMIT: all are taken. */
int local_subnet_pick(const Network *n, const struct numbers *taken, const char *asked,
                      uint32_t *ret, struct err *e);

#endif
