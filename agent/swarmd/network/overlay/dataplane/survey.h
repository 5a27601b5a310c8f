/* survey.h - what this host's kernel has of one network: everything that the overlay thread puts
 * there, read anew and without regard to what should be there.
 *
 *     on the host          interfaces, their addresses, forwarding entries, neighbours,
 *                          `table bridge swarm`, and of the ingress network `table inet
 *                          swarm_ingress`
 *     in each container    its interface, addresses, routes, and both of our tables
 *
 * Blocks for round trips to the kernel; overlay thread only. */
#ifndef AGENT_NETWORK_OVERLAY_SURVEY_H
#define AGENT_NETWORK_OVERLAY_SURVEY_H

#include "agent/swarmd/network/overlay/dataplane/listing.h"
#include "common/err.h"

struct nft;
struct rtnl;
struct wire;

/* `r` and `bridge` speak of the host's namespace, as in device.h; `home_fd` is that. On failure
 * `ret` is empty. */
int survey(struct listing *ret, struct rtnl *r, struct nft *bridge, const struct wire *w,
           int home_fd, struct err *e);

#endif
