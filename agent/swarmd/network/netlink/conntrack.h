/* conntrack.h - the flows of a network namespace, and making the kernel forget some of them.
 *
 * NAT is decided at the first packet of a flow. A UDP client that keeps sending keeps its flow
 * alive for ever, and with it the way to a container that is gone. What is forgotten begins anew
 * with the next packet. */
#ifndef AGENT_NETWORK_CONNTRACK_H
#define AGENT_NETWORK_CONNTRACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/ip.h"

struct conntrack;

/* A socket that speaks of the network namespace of the calling thread. Kept open: closing it would
 * wait for what nftables has to destroy (nft.h). Not thread-safe. */
int conntrack_open(struct conntrack **ret, struct err *e);
void conntrack_free(struct conntrack *c);

struct conntrack_way {
    struct ip from, to;
    uint16_t from_port, to_port; /* 0 where there are none */
};

/* A flow as its first packet came, before NAT, and as its answers come:
 *
 *     there   10.0.1.7:40112 -> 10.0.1.2:80       a virtual address
 *     back    10.0.1.5:80 -> 10.0.1.7:40112       the task behind it */
struct conntrack_flow {
    uint8_t proto;
    uint8_t tcp_state; /* TCP_CONNTRACK_..., linux/netfilter/nf_conntrack_tcp.h */
    bool is_unreplied; /* also an ESTABLISHED flow, if the kernel first met it in its middle */
    struct conntrack_way there, back;
};

/* Which flows with a task are to be forgotten. */
enum conntrack_scope {
    CONNTRACK_ALL,
    CONNTRACK_MOVABLE,  /* those that another task can take over: UDP, and unanswered SYNs */
    CONNTRACK_BALANCED, /* those that called a virtual IP or a published port, and not the task */
};
bool conntrack_is_in_scope(const struct conntrack_flow *f, enum conntrack_scope scope);

/* Shows every flow of the family (0: all) to `forget`, then forgets those for which it said true;
 * it may be shown a flow twice. They are found again by their way back: a client that has used the
 * same port anew meanwhile, and was led elsewhere, keeps that flow. The kernel has one list for all
 * namespaces: some milliseconds on a large host, and as many again per 10,000 flows of this one. */
int conntrack_forget(struct conntrack *c, int family,
                     bool (*forget)(void *arg, const struct conntrack_flow *f), void *arg,
                     struct err *e);

#endif
