/* build_bases.h - gives buildah the images that a Dockerfile stands on.
 *
 * They come from our store, and what is not there is pulled into it first, as any pull is: buildah
 * never meets a registry or a password. */
#ifndef AGENT_SWARM_IMAGE_BUILD_BASES_H
#define AGENT_SWARM_IMAGE_BUILD_BASES_H

#include "agent/swarm-image/job/job.h"

#define BUILD_BASES_MAX 64

/* `names`: dockerfile_bases(). Adds to `words` what `buildah build` must be told of them. */
int build_bases_give(const struct job *job, const json_t *names, json_t *words, struct err *e);

#endif
