/* parents.h - the parent interfaces of macvlan and ipvlan networks (underlay/parent.h), which exist
 * as long as their networks do, with or without containers. The work is done on the overlay thread,
 * in order with that for containers; `cb` comes once, from the loop. */
#ifndef AGENT_NETWORK_OVERLAY_PARENTS_H
#define AGENT_NETWORK_OVERLAY_PARENTS_H

#include "agent/swarmd/network/overlay/overlay.h"

void parents_ensure(struct overlay *o, const Underlay *u, overlay_done_cb cb, void *arg);

/* Takes `wanted`, the names of those that networks use: strv_free(). */
void parents_sweep(struct overlay *o, char **wanted, overlay_done_cb cb, void *arg);

#endif
