/* peer_child.h - a fetcher (registry/fetcher.h) whose source is another node, in SANDBOX_FETCH. It
 * takes one request at a time, and retries nothing: swarmd turns to the next source. */
#ifndef AGENT_SWARM_IMAGE_PEER_CHILD_H
#define AGENT_SWARM_IMAGE_PEER_CHILD_H

#include "agent/swarm-image/registry/fetcher.h"

/* As fetcher_start(), for the holder at WIRE_FD. */
int peer_fetcher_start(struct fetcher *f, const struct job *job, struct err *e);

#endif
