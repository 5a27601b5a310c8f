/* swarm_spec.h - SwarmSpec: what `docker swarm init` and `docker swarm update` set.
 *
 * The cluster object keeps the client's JSON and, parsed, what other modules need of it. Pure. */
#ifndef MANAGER_API_SWARM_SPEC_H
#define MANAGER_API_SWARM_SPEC_H

#include <jansson.h>

#include "common/err.h"
#include "proto/objects.pb-c.h"

/* Checks a normalised spec and puts it into `c`: its text, history limit, heartbeat, expiry. */
int swarm_spec_apply(const json_t *j, Cluster *c, struct err *e);

/* The spec with Docker's defaults where nothing was given. */
json_t *swarm_spec_json(const Cluster *c);

#endif
