/* host_claims.h - turns what nodes observe of mounts into the sites and claims of
 * state/host_data.h, and applies the failover label to them. */
#ifndef MANAGER_VOLUMES_HOST_CLAIMS_H
#define MANAGER_VOLUMES_HOST_CLAIMS_H

#include "manager/volumes/review.h"

/* Takes over the node's last report. False: `edits` is full, so call again after its commit. */
bool host_claims_observe(struct volume_edits *edits, const struct volume_reports *reports,
                         struct id node);

/* Releases overdue claims, follows a host that has joined again, and forgets what is unused. */
void host_claims_review(struct review *r, const struct resource *record);

#endif
