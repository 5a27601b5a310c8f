/* export.h - a copy of part of a tree in the job's directory. */
#ifndef AGENT_SWARM_BUILD_IN_SWARM_IMAGE_EXPORT_H
#define AGENT_SWARM_BUILD_IN_SWARM_IMAGE_EXPORT_H

#include "agent/swarm-build/in-swarm-image/operations.h"

/* Copies the one source of `selection` with its attributes. Returns the
 * path of the copy, the caller's to free; NULL on failure. */
char *export_files(const struct job *job, FilesRequest *selection, struct err *e);

#endif
