/* context.h - a build context that arrives as a stream. */
#ifndef AGENT_SWARM_BUILD_IN_SWARM_IMAGE_CONTEXT_H
#define AGENT_SWARM_BUILD_IN_SWARM_IMAGE_CONTEXT_H

#include "agent/swarm-build/in-swarm-image/operations.h"

/* Reads descriptor 0, a file or a socket whose first 512 bytes were sent at once: a tar, or else a
 * Dockerfile. Sets the path, and for a Dockerfile the name. */
int context_receive(const struct job *job, FilesResult *ret, struct err *e);

#endif
