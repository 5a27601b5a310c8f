/* guest.h - one container of the data plane (wire.h): the list of its networks, and the load
 * balancer in its namespace. Nothing here changes the host's namespace. */
#ifndef AGENT_NETWORK_OVERLAY_GUEST_H
#define AGENT_NETWORK_OVERLAY_GUEST_H

#include <stddef.h>

#include "common/err.h"

struct guest;
struct wire;

/* `p` is a struct guest: this is also the destructor of a map. */
void guest_free(void *p);

/* ERR_INVALID: a network that it is on has addresses of this one. The swarm's never have among
 * each other, but it knows nothing of a host's own. */
int guest_check_room(const struct guest *g, const struct wire *w, struct err *e);

/* Its seats but for the one at `without`, in a new array with room for one more. Wires' lists point
 * into it. */
void guest_move_seats(struct guest *g, size_t without);

/* Puts all services that the container is to reach into its balancer. */
int guest_lead_all(const struct guest *g, struct err *e);

/* What an earlier swarmd has set in the container: on a large network it says what the container
 * was told of. A service that is no more goes. */
int guest_recall(const struct guest *g, struct err *e);

/* Addresses that an earlier swarmd has found to be nobody's: its wires know of them again, or the
 * container would refuse them for hours after somebody has got one. */
int guest_recall_gone(const struct guest *g, struct err *e);

/* Recreates the balancer's rules if they were removed. */
int guest_check_balancer(const struct guest *g, struct err *e);

/* Takes a network that it has left out of its balancer. */
int guest_forget_network(const struct guest *g, const struct wire *w, struct err *e);

#endif
