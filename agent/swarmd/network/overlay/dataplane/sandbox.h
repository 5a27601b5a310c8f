/* sandbox.h - a container's network namespace as a whole: its default routes, and the names of the
 * interfaces that an earlier swarmd gave it.
 *
 * A default route is written when the gateway changes or its interface had to be repaired, and
 * never otherwise: a VPN client in the container replaces or deletes it on purpose.
 *
 * `home_fd` is the thread's own namespace. Blocks; overlay thread only. */
#ifndef AGENT_NETWORK_OVERLAY_SANDBOX_H
#define AGENT_NETWORK_OVERLAY_SANDBOX_H

#include "agent/swarmd/network/overlay/dataplane/wire.h"

/* Renames `s->member` after the interface that the container has on this network. If it has none,
 * the name is kept unless another interface has it, and the container's routes count as lost.
 * `host` is a socket in the host's namespace. */
int sandbox_adopt_name(struct rtnl *host, struct seat *s, int home_fd, struct err *e);

/* A default route goes through this endpoint, and its interface is missing, down or without its
 * address: sandbox_set_routes() has to follow the repair. */
bool sandbox_has_lost_route(const struct seat *s, int home_fd);
/* The endpoint goes, and with it the routes through it. */
void sandbox_forget_routes(const struct seat *s);
/* Writes `g->routes`, in place of the default routes that the container has. */
int sandbox_set_routes(struct guest *g, int home_fd, struct err *e);

#endif
