/* context.h - a build context that arrives as a stream. */
#ifndef AGENT_SWARM_IMAGE_CONTEXT_H
#define AGENT_SWARM_IMAGE_CONTEXT_H

#include "agent/swarm-image/job/job.h"

/* Reads descriptor 0, a file or a socket whose first 512 bytes were sent at once: a tar, or else a
 * Dockerfile. Returns {"path"}, with "name" for a Dockerfile; NULL on failure. */
json_t *context_receive(const struct job *job, struct err *e);

#endif
