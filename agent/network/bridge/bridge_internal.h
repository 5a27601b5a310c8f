/* bridge_internal.h - what bridge.c and bridge_mend.c share: the bridge, and what is done for one
 * container as for all. */
#ifndef AGENT_NETWORK_BRIDGE_INTERNAL_H
#define AGENT_NETWORK_BRIDGE_INTERNAL_H

#include "agent/network/bridge/bridge.h"

struct bridge {
    char name[IFNAMSIZ];
    char *state_dir;
    unsigned mtu;
    unsigned index; /* of the bridge interface */
    int netns_fd;   /* our own network namespace: the way back */
    struct rtnl *rtnl;
    struct nft *nft;
    struct conntrack *conntrack;
    struct addr_pool *pool;
    struct ledger records;
    bool dirty;      /* records differ from the file */
    uint32_t *fresh; /* connected since bridge_settle(): their ports may not forward yet */
    size_t fresh_len;
    bool doomed; /* interfaces wait for bridge_settle() to delete them */
};

/* Interface, rules and switches of the host: what is right is left alone. */
int bridge_ensure_host_side(struct bridge *b, struct err *e);
/* Holds the ports of recorded containers again. What a program on the host took meanwhile stays
 * published: the container had it first, and its clients still come. */
void bridge_hold_recorded(struct bridge *b);
/* Makes the container's interface, which is not there. Undoes all it did when it fails. */
int bridge_connect(struct bridge *b, const struct ledger_record *rec, struct err *e);
/* Deletes interfaces that are doomed. */
int bridge_sweep(struct bridge *b, struct err *e);

#endif
