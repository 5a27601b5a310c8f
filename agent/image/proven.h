/* proven.h - which stored content a registry need not send again, because it has sent it before.
 *
 * The store shares manifests, configs and layers by digest, and a digest is no secret. So a
 * registry that merely names one must not get the stored content for it: that may be another
 * team's. */
#ifndef AGENT_IMAGE_PROVEN_H
#define AGENT_IMAGE_PROVEN_H

#include <jansson.h>

struct image_store;

/* The detail "proven" of a job (agent/swarm-image/job/job.h) for `reference`; the caller's. It has
 * all digests of the images of that repository, and the layers' blobs of the registry's others. */
json_t *image_proven_digests(const struct image_store *s, const char *reference);

#endif
