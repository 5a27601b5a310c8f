/* assemble.h - brings all layers of one image into the store: fetch, check, unpack, keep.
 *
 *     WAIT -> FETCH -> READY -> UNPACK -> UNPACKED -> KEPT
 *       \--------------------------------------------/^   the store has it already
 *
 * As many blobs are fetched at a time as the job allows, and as many layers unpacked as there are
 * processors (at most three); a layer gets its place only after those below it have. */
#ifndef AGENT_SWARM_IMAGE_ASSEMBLE_H
#define AGENT_SWARM_IMAGE_ASSEMBLE_H

#include <jansson.h>

#include "agent/swarm-image/layers/unpack.h"
#include "agent/swarm-image/registry/fetcher.h"

enum layer_state { LAYER_WAIT, LAYER_FETCH, LAYER_READY, LAYER_UNPACK, LAYER_UNPACKED, LAYER_KEPT };

struct layer {
    enum layer_state state;
    struct descriptor blob;
    struct digest diff_id; /* none: whatever comes out (import) */
    struct digest chain;
    char label[13]; /* "id" of its progress lines */
    int fd;         /* the blob, to read */
    int64_t shown;
    struct download *download; /* in FETCH */
    struct unpack unpack;
    int64_t shown_ms;
    json_t *meta; /* when KEPT: layer.json and "chain" */
};

struct assembly {
    const struct job *job;
    struct fetcher *fetcher;         /* NULL: all blobs are in the store already */
    const struct manifest *manifest; /* of the layers, if there is a fetcher */
    bool loading;                    /* the words of `docker load` instead of `docker pull` */
    bool silent;                     /* and not even those */
    struct layer *layers;
    size_t len;
};

/* Runs until every layer is kept, then makes sure all of it is on disk. */
int assemble(struct assembly *a, struct err *e);
void assembly_done(struct assembly *a);

/* Checks an image config (limits, platform fields, as many diff ids as `blobs`) and makes the
 * assembly's layers from both. */
int assembly_init(struct assembly *a, const struct job *job, const struct buf *config,
                  const struct descriptor *blobs, size_t n, struct err *e);

/* {"id","manifest","manifest_type","layers":[...]}: an image that is complete. manifest may be
 * none. */
json_t *assembly_image(const struct assembly *a, const struct digest *config,
                       const struct digest *manifest, const char *manifest_type);

/* All of it for an image that was made here, whose blobs are in the store: {"image":...} and
 * {"result":{"id"}}. */
int assemble_made(const struct job *job, const struct buf *config, const struct descriptor *blobs,
                  size_t n, struct err *e);

#endif
