/* underlay_seat.h - endpoints on macvlan and ipvlan networks (underlay/underlay.h), which have no
 * bridge and no rules on the host. Blocks; overlay thread only. */
#ifndef AGENT_NETWORK_OVERLAY_UNDERLAY_SEAT_H
#define AGENT_NETWORK_OVERLAY_UNDERLAY_SEAT_H

#include "agent/swarmd/network/overlay/dataplane/wire.h"

/* Creates the interface if it is missing, with the default routes that went through it. Then
 * `s->member` has its name and MAC. */
int underlay_seat_connect(struct rtnl *host, struct seat *s, int home_fd, struct err *e);

/* Deletes the container's interfaces on such networks on which it has no endpoint. */
int underlay_seat_sweep(const struct guest *g, int home_fd, struct err *e);

#endif
