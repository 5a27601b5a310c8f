/* guest_policy.h - a container's network policy, on the interfaces that it has now. Overlay thread
 * only. */
#ifndef AGENT_NETWORK_OVERLAY_GUEST_POLICY_H
#define AGENT_NETWORK_OVERLAY_GUEST_POLICY_H

#include "agent/swarmd/network/overlay/policy/enforcer.h"

struct guest;

/* Before a new container has an interface: if `u` has a policy, everything is refused until
 * guest_policy_update(). */
int guest_policy_close(struct guest *g, const struct policy_update *u, struct err *e);
int guest_policy_update(struct guest *g, const struct policy_update *u, struct err *e);
/* Repairs what an update could not write, or what others have changed. */
int guest_policy_check(struct guest *g, struct err *e);

#endif
