/* neighbour_limits.h - raises the limits of the kernel's neighbour (ARP and NDP) tables.
 *
 * All network namespaces share one table per family, so the entries of every container count
 * against a limit of 1,024 on a stock host. Beyond it, packets to new neighbours are dropped. */
#ifndef AGENT_NETWORK_NEIGHBOUR_LIMITS_H
#define AGENT_NETWORK_NEIGHBOUR_LIMITS_H

#include "common/err.h"

/* Raises gc_thresh1, 2 and 3 to the values that dockerd sets; never lowers one. `sysctl_dir` is
 * "/proc/sys". Does nothing outside the initial network namespace, where the files do not exist. */
int neighbour_limits_raise(const char *sysctl_dir, struct err *e);

#endif
