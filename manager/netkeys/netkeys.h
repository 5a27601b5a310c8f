/* netkeys.h - the keys of encrypted networks: made when there is such a network, another every 12
 * hours.
 *
 *                          is taken in     is sent with
 *     Cluster.network_keys   1  2  3            2
 *     12 h later                2  3  4         3       everybody has had 3 for 12 hours
 *     12 h later                   3  4  5      4
 *
 * Node pairs compute their own keys from it (proto/network/esp.h). It travels with the tables of
 * encrypted networks (endpoints/), to the nodes that have a task there.
 *
 * When a node is removed from the swarm three changes follow each other as fast as the others put
 * them into their kernels: then nothing is left of what it knew.
 *
 * Lives on the leader only; what it must remember is in the store. */
#ifndef MANAGER_NETKEYS_NETKEYS_H
#define MANAGER_NETKEYS_NETKEYS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct loop;
struct netkeys;
struct store;

#define NETKEYS_BYTES       32
#define NETKEYS_AT_ONCE     3
#define NETKEYS_PERIOD_H    12
#define NETKEYS_PATIENCE_MS 60000 /* for nodes that do not have the keys of today yet */

struct netkeys_ops {
    /* Every node that has a use for them has the keys of today in its kernel, or is down. */
    bool (*are_set)(void *arg);
};

/* Borrows all. */
struct netkeys *netkeys_new(struct loop *loop, struct store *store, const struct netkeys_ops *ops,
                            void *arg);
void netkeys_free(struct netkeys *k); /* NULL is fine */

/* ---- The decision; pure ---- */

struct netkeys_view {
    bool is_needed; /* there is an encrypted network */
    size_t n;       /* how many keys there are */
    uint32_t due;   /* so many are to be made at once */
    int64_t age_ns; /* of the newest; below 0: the clock was set back */
    bool are_set;
    uint64_t waited_ms; /* for that, since another one is due */
};

#define NETKEYS_NEVER UINT64_MAX

/* In how many ms to look again; 0: now another key is made. */
uint64_t netkeys_wait_ms(const struct netkeys_view *v);

#endif
