/* callers.h - which endpoints of a network a policy allows. Pure. */
#ifndef AGENT_NETWORK_OVERLAY_CALLERS_H
#define AGENT_NETWORK_OVERLAY_CALLERS_H

#include "agent/swarmd/network/overlay/policy/enforcer.h"
#include "agent/swarmd/network/overlay/table/table.h"

/* The rules that allow a service or a standalone container, without those for `any`. A job of
 * `stack run` counts as the service that it was made from. */
network_rule_set callers_rules(const struct network_policy *p, const ServiceRow *caller);

/* These append to u->callers: all that are allowed, and whoever has these address numbers now. */
void callers_add_all(struct policy_update *u, const struct network_policy *p,
                     const struct table *t);
void callers_add_changed(struct policy_update *u, const struct network_policy *p,
                         const struct table *t, const struct numbers *addresses);

#endif
