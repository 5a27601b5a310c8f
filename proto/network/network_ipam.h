/* network_ipam.h - what a client asks of a new network's addresses (Docker Engine API 1.47, IPAM),
 * read alike for networks of the swarm and of one host. Pure; errors and ownership as spec_json.h.
 * What the client has left open stays so: no subnet, or a gateway of 0. */
#ifndef PROTO_NETWORK_IPAM_H
#define PROTO_NETWORK_IPAM_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "proto/objects.pb-c.h"

#define NETWORK_OPTION_MTU "com.docker.network.driver.mtu"

/* The member IPAM of `j`. */
int network_ipam_read(const json_t *j, Network *n, struct err *e);
/* Appends the IPv4 subnet that one of IPAM.Config asks for. */
int network_ipam_read_subnet(const json_t *config, Network *n, struct err *e);

/* The value of the option `key`; that of NETWORK_OPTION_MTU. */
int network_ipam_read_number(const char *key, const char *text, uint32_t min, uint32_t max,
                             uint32_t *ret, struct err *e);
int network_ipam_read_mtu(const char *text, bool has_ipv6, Network *n, struct err *e);

#endif
