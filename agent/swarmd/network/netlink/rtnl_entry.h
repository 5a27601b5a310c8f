/* rtnl_entry.h - forwarding tables and neighbours, by the hundred thousand.
 *
 * An entry is what a device knows under one key: where a MAC is, or which MAC an address has. They
 * are written for good: the kernel neither ages nor relearns them, but a link that goes down or
 * changes its MAC loses its neighbours. Many travel in one packet, and only what goes wrong is
 * answered: about 1.5 us each. As rtnl.h: one thread, blocks. */
#ifndef AGENT_NETWORK_RTNL_ENTRY_H
#define AGENT_NETWORK_RTNL_ENTRY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/swarmd/network/netlink/rtnl.h"

enum rtnl_entry_kind {
    RTNL_ENTRY_PORT,      /* its bridge sends frames for `mac` to this device */
    RTNL_ENTRY_HOST,      /* a VXLAN device sends frames for `mac` to the host `ip` */
    RTNL_ENTRY_NEIGHBOUR, /* `ip` has `mac` */
};

struct rtnl_entry {
    uint8_t kind;  /* enum rtnl_entry_kind */
    uint8_t owner; /* of a neighbour: a number (not 0) that says who wrote it */
    uint8_t mac[6];
    struct ip ip;
};

/* By kind, then by key (of a neighbour its address, else the MAC): the order of two entries, 0 if
 * one would replace the other. For qsort(). */
int rtnl_entry_compare(const void *a, const void *b);

/* All entries of the device; the array is the caller's to free. */
int rtnl_entries(struct rtnl *r, unsigned index, struct rtnl_entry **ret, size_t *ret_n,
                 struct err *e);
/* Adds or replaces. One that fails does not keep the others from being written; the first failure
 * is returned. */
int rtnl_entries_put(struct rtnl *r, unsigned index, const struct rtnl_entry *entries, size_t n,
                     struct err *e);
/* The same; one that is not there is no error, but told in ret_missing[i] (may be NULL). */
int rtnl_entries_del(struct rtnl *r, unsigned index, const struct rtnl_entry *entries, size_t n,
                     bool *ret_missing, struct err *e);
/* Who wrote the neighbour; 0 if there is none. */
int rtnl_neighbour_owner(struct rtnl *r, unsigned index, struct ip ip, uint8_t *ret, struct err *e);

#endif
