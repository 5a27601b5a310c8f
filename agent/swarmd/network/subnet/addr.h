/* addr.h - IPv4 subnets, and the pool that hands out the addresses of one.
 *
 * Pure: knows no kernel and no file. Addresses are in host byte order here (`uint32_t`), to count
 * with, and in network order (`struct in_addr`) in network.h. */
#ifndef AGENT_NETWORK_ADDR_H
#define AGENT_NETWORK_ADDR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/ip.h"

struct subnet {
    uint32_t base; /* the lowest address: no host bits */
    unsigned prefix;
};

/* "172.30.0.0/16"; host bits must be zero. False if it is not of this form. */
bool subnet_parse(const char *text, struct subnet *ret);
struct cidr_text subnet_text(struct subnet s);
struct subnet subnet_of(uint32_t addr, unsigned prefix); /* clears the host bits */
bool subnet_contains(struct subnet s, uint32_t addr);
bool subnet_overlap(struct subnet a, struct subnet b);

/* The first of our default subnets (172.17.0.0/16, then 172.30.0.0/16 downwards, then some of 10/8
 * and 192.168/16) that overlaps with none of `taken`; false if all do. */
bool subnet_choose(const struct subnet *taken, size_t n, struct subnet *ret);

/* Which addresses of a subnet are given out. Never the lowest (the network), the next (our
 * gateway) or the highest (broadcast). */
struct addr_pool;

/* `s` has a prefix of 8 to 29. */
struct addr_pool *addr_pool_new(struct subnet s);
void addr_pool_free(struct addr_pool *p);
uint32_t addr_pool_gateway(const struct addr_pool *p);

/* Hands out the next free address, going round: one that was given back is used again only after
 * all others, so that what still remembers it (neighbours, conntrack) has forgotten by then. */
int addr_pool_take(struct addr_pool *p, uint32_t *ret_addr, struct err *e);

/* Marks an address that is known to be in use; false if it is out of range or taken. */
bool addr_pool_claim(struct addr_pool *p, uint32_t addr);
void addr_pool_release(struct addr_pool *p, uint32_t addr);

/* 02:42 and the four bytes of the address: what knows the address needs not ask for the MAC. */
void mac_of_addr(uint32_t addr, uint8_t ret_mac[6]);

#endif
