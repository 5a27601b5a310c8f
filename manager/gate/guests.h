/* guests.h - what the gate remembers of each node that knocks: how many connections it has, and how
 * often it came for a certificate, a session or addresses. A node alone takes neither all places
 * nor all of our time.
 *
 * A guest is there from its first connection until it has none and its node is gone from the store:
 * what it has used up is not forgotten because it hung up. So there are at most as many as nodes.
 *
 * Pure: connections are the gate's, time is passed in. */
#ifndef MANAGER_GUESTS_H
#define MANAGER_GUESTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/id.h"
#include "common/list.h"
#include "common/map.h"
#include "common/net/throttle.h"

/* Of one node, swarm-rpc. An agent has one, and for a moment two when it looks for the leader anew;
 * those of a host that lost its power stay until TCP gives them up. */
#define GUEST_CONNECTIONS_MAX 4
/* Certificates that a node may ask for at once, and how soon it may have another after that. Nodes
 * renew once in half of a certificate's life, when the swarm's expiry is shortened, and when they
 * are promoted or demoted. */
#define GUEST_RENEWALS_MAX 8
#define GUEST_RENEWAL_MS   60000
/* The same of sessions. An agent whose line keeps breaking begins one every second or so. */
#define GUEST_SESSIONS_MAX 16
#define GUEST_SESSION_MS   500
/* The same of ATTACH, which is a commit, and its DETACH another: a host that comes back starts all
 * its containers at once. */
#define GUEST_ATTACHES_MAX 1024
#define GUEST_ATTACH_MS    20

/* Of what may be had so many times at once, and once more each time a while has passed. */
struct allowance {
    unsigned used;
    uint64_t since_ms; /* when one was last given back */
};

struct guest {
    struct id node;
    struct list connections; /* struct guest_connection, the oldest first */
    size_t n_connections;
    struct allowance renewals, sessions, attaches;
    struct throttle lost; /* the gate's lines about connections that broke */
};

/* One place; embedded in the connection. */
struct guest_connection {
    struct list link;
    struct guest *guest; /* NULL: it has none */
};

struct guests {
    struct map by_node; /* id -> struct guest */
};

void guests_init(struct guests *gs, uint64_t seed); /* random: who joins chooses its id */
void guests_done(struct guests *gs);                /* nobody may be connected any more */

/* Gives `c` a place among those of `node`. Returns the connection that must go for it, whose place
 * it has taken: the node's oldest; NULL: there was room. */
struct guest_connection *guests_enter(struct guests *gs, struct id node,
                                      struct guest_connection *c);
struct guest_connection *guests_oldest(const struct guests *gs, struct id node); /* NULL: none */
/* Gives the place back; harmless if it has none. */
void guests_leave(struct guest_connection *c);
/* The node is gone from the store, and will not be back. */
void guests_forget(struct guests *gs, struct id node);

/* All are asked to renew: what they have used up of that is forgotten. */
void guests_allow_renewals(struct guests *gs);

/* May the node of this connection have a certificate, a session, an attachment now? Yes uses one
 * up. */
bool guest_may_renew(struct guest_connection *c, uint64_t now_ms);
bool guest_may_begin_session(struct guest_connection *c, uint64_t now_ms);
bool guest_may_attach(struct guest_connection *c, uint64_t now_ms);

#endif
