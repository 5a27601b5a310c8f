/* failover.h - chooses among the hosts of a client that has several: the managers of a context. */
#ifndef CLI_FAILOVER_H
#define CLI_FAILOVER_H

#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

/* A host that has been silent for FAILOVER_CHECK_MS gets a ping, and then at doubling intervals.
 * It has FAILOVER_ALIVE_MS to answer: a busy host must not lose a command that it is working on. */
#define FAILOVER_CHECK_MS     4000
#define FAILOVER_CHECK_MS_MAX 60000
#define FAILOVER_ALIVE_MS     8000

struct client;

/* Returns the index of the first host, from `first` on, through which the swarm's leader answers.
 * A host of another swarm than client_swarm_id() is never chosen: a rented host may be reused.
 * If there is none, it is one that answers at all, a quick one before a slow one, so that `doctor`
 * can say why. A choice other than `first` is said on stderr. *ret_probe is the client that asked
 * it, the caller's. */
int failover_choose(struct client *c, size_t first, struct client **ret_probe, struct err *e);

bool failover_is_alive(const struct client *c, size_t index);

#endif
