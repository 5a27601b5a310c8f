/* update_defaults.h - what an update does if the user gave no order, or no failure action. Pure.
 *
 * The order is chosen once, when the update begins, from what the nodes have observed of the old
 * tasks. Outside of an update the service counts as stop-first, for drains and for fencing. */
#ifndef MANAGER_ORCHESTRATOR_STATE_UPDATE_DEFAULTS_H
#define MANAGER_ORCHESTRATOR_STATE_UPDATE_DEFAULTS_H

#include "manager/rules/rollout.h"

struct volume_reports;

static inline bool update_has_order(const UpdateConfig *c)
{
    return c != NULL && !c->has_no_order;
}

static inline bool update_has_failure_action(const UpdateConfig *c)
{
    return c != NULL && !c->has_no_failure_action;
}

static inline bool update_asks_to_stop_first(const UpdateConfig *c)
{
    return update_has_order(c) && c->order == UPDATE_CONFIG__ORDER__STOP_FIRST;
}

/* rollout_replace_spec(), which also chooses the defaults of the update that it begins. `reports`
 * may be NULL. */
void update_defaults_replace_spec(Service *o, const struct store *s,
                                  const struct volume_reports *reports, const struct service *svc,
                                  const struct rollout_edit *edit);
/* Does its update, which has just failed for `cause`, end with a revert (rollout.h)? */
bool update_defaults_reverts(const struct store *s, const struct service *svc,
                             UpdateStatus__Cause cause);
/* For a plan: the order, its reason, and what a failure will do. The caller frees it.
 * `lacks_memory`: a node has reported less free memory than the service uses there. */
char *update_defaults_text(const struct store *s, const struct volume_reports *reports,
                           const struct service *svc, const ServiceSpec *next, bool lacks_memory,
                           int64_t now_ns);

#endif
