/* staging.h - a build's new layer, until it is moved into the store.
 *
 *     <tmp>/layer/{diff/,layer.json}    as layer.h describes them
 *     <tmp>/blob                        the plain tar, whose digest is also the diff id
 *
 * Nothing here is synced. operation_publish() syncs once for all layers, and then renames them. */
#ifndef AGENT_SWARM_BUILD_IN_SWARM_IMAGE_STAGING_H
#define AGENT_SWARM_BUILD_IN_SWARM_IMAGE_STAGING_H

#include "agent/swarm-build/in-swarm-image/operations.h"

/* Creates the empty diff/ and returns its path, the caller's to free; NULL on failure. */
char *staging_directory(const struct job *job, struct err *e);

/* Makes a layer of diff/, an upper directory on the base of `r`, and adds it to `ret`. */
int staging_finish(const struct job *job, const FilesRequest *r, FilesResult *ret, struct err *e);

#endif
