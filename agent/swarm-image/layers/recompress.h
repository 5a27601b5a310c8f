/* recompress.h - a layer of the store, gzipped: for registries, which want no plain tars, and for
 * manifests, which have no word for xz and bzip2.
 *
 *     blob -> [inflate child] -> keeper: hashes -> [deflate child] -> blob
 *
 * The keeper alone says that what goes out is what the config promises. The same tar gives the same
 * blob: no time is written into it. */
#ifndef AGENT_SWARM_IMAGE_RECOMPRESS_H
#define AGENT_SWARM_IMAGE_RECOMPRESS_H

#include "agent/image/manifest.h"
#include "agent/swarm-image/job/job.h"

/* Reads `blob` from its beginning; sets digest and size of `layer`. ERR_CORRUPT if it does not
 * unpack to `diff_id`. */
int recompress(const struct job *job, int blob, const struct digest *diff_id,
               struct descriptor *layer, struct err *e);

#endif
