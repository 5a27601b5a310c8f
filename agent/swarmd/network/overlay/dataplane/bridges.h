/* bridges.h - keeps the host's side of all bridge networks (gateway/gateway.h) in step with the
 * desired state. Their rules are one table, so changes are collected and written together.
 *
 * Blocks; overlay thread only. */
#ifndef AGENT_NETWORK_OVERLAY_BRIDGES_H
#define AGENT_NETWORK_OVERLAY_BRIDGES_H

#include "agent/swarmd/network/overlay/dataplane/wire.h"

struct gateways;

struct bridges {
    struct gateways *gateways;
    struct rtnl *rtnl;
    const struct map *wires; /* struct wire, of every kind of network */
    bool is_stale;           /* a network, or a port in its rules, has come or gone */
};

/* Does nothing unless something has changed. */
int bridges_apply(struct bridges *b, struct err *e);
/* Also repairs what others have changed. */
int bridges_check(struct bridges *b, struct err *e);

/* A container has been connected to a network of any kind; it is about to leave one. */
int bridges_admit(struct bridges *b, const struct seat *s, struct err *e);
void bridges_dismiss(struct bridges *b, const struct seat *s);

#endif
