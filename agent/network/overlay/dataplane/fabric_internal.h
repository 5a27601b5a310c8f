/* fabric_internal.h - what fabric.c and fabric_seats.c share. */
#ifndef AGENT_NETWORK_OVERLAY_FABRIC_INTERNAL_H
#define AGENT_NETWORK_OVERLAY_FABRIC_INTERNAL_H

#include "agent/network/overlay/dataplane/wire.h"

struct fabric {
    int home_fd; /* our own network namespace */
    struct rtnl *rtnl;
    struct nft *nft;
    struct ingress *ingress;
    struct esp *esp;
    struct map wires;  /* by network id */
    struct map guests; /* by container id */
    bool is_swept;     /* what is here and unknown to us is nobody's any more ... */
    bool has_strays;   /* ... but for containers that could not be taken in */
};

/* Connects g->seats[i], which is empty. After a failure it has its wire if anything is to undo. */
int guest_take_seat(struct fabric *f, struct guest *g, size_t i, const struct overlay_place *place,
                    struct overlay_interface *ret, struct err *e);
/* ERR_INVALID: a network that it is on has addresses of this one. The swarm's never have among
 * each other, but it knows nothing of a host's own. */
int guest_check_room(const struct guest *g, const struct wire *w, struct err *e);
/* Addresses that an earlier swarmd has found to be nobody's: its wires know of them again, or the
 * container would refuse them for hours after somebody has got one. */
int guest_recall_gone(const struct guest *g, struct err *e);
/* All that it is to know are set. */
int guest_lead_all(const struct guest *g, struct err *e);

#endif
