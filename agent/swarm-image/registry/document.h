/* document.h - gets a manifest or a config from the registry, whole, bounded and checked. */
#ifndef AGENT_SWARM_IMAGE_DOCUMENT_H
#define AGENT_SWARM_IMAGE_DOCUMENT_H

#include "agent/swarm-image/registry/fetcher.h"
#include "common/buf.h"

struct document {
    struct buf bytes;
    struct digest digest; /* computed, not believed */
    char media_type[128]; /* as the registry called it, "" if it did not */
};

/* `name` is a tag or a digest; with a digest, the bytes must have it. `size` >= 0: they must have
 * that length. Blocks. */
int document_get(struct fetcher *f, const struct job *job, enum fetch_kind kind, const char *name,
                 int64_t size, struct document *ret, struct err *e);
void document_done(struct document *d);

/* Gets and parses the manifest or index that job->ref names. */
int document_get_manifest(struct fetcher *f, const struct job *job, struct document *doc,
                          struct manifest *ret, struct err *e);
/* The entry of `index` for the job's platform, or an error with Docker's words. */
const struct descriptor *document_choose(const struct job *job, const struct manifest *index,
                                         struct err *e);

#endif
