/* volume_policy.h - the standby and failover settings that apply to a slot.
 *
 * They are settings of the data. So the labels of all services count that have claims on the same
 * copies as the slot, or on other copies of those services. Where they differ, the safest wins.
 * Pure. */
#ifndef MANAGER_VOLUMES_STATE_VOLUME_POLICY_H
#define MANAGER_VOLUMES_STATE_VOLUME_POLICY_H

#include "manager/volumes/state/volume_use.h"

struct volume_policy {
    int64_t failover_ns;  /* how long the slot waits for data that is lost */
    bool is_failover_set; /* by a label */
    bool asks_for_standby;
};

struct volume_policy volume_policy_of_slot(const struct store *s, const struct service *svc,
                                           uint64_t slot);
struct volume_policy volume_policy_of(const struct store *s, const struct task *t);

/* Would the slot use the volume, also if its service is scaled to 0 now? */
bool volume_claim_is_mounted(const struct store *s, const VolumeClaim *claim, const char *name);

#endif
