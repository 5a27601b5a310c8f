/* layer.h - the unpacked layers: <store>/layers/<chain id>/{diff/,layer.json}.
 *
 * A layer's directory is ready to be an overlayfs lower layer, and its files never change once it
 * has its name. It is named by chain id (the layer *and* those below it), because a directory which
 * a layer does not describe takes its attributes from the layers below.
 *
 * layer.json: {"diff_id","parent" (chain id),"blob","blob_size","size","entries","opaque_root"}.
 * A pull that needs proof (agent/image/proven.h) adds "proven_by", its repository.
 * opaque_root: nothing of the layers below is to be seen. Overlayfs heeds its opaque mark on any
 * directory but the root, hence whoever lists layers stops after such a one. */
#ifndef AGENT_SWARM_IMAGE_LAYER_H
#define AGENT_SWARM_IMAGE_LAYER_H

#include <jansson.h>
#include <stdbool.h>

#include "agent/swarm-image/job/job.h"
#include "agent/swarm-image/layers/unpack.h"

/* layer.json of a layer that the store has, the caller's to release; NULL if it has not. */
json_t *layer_find(const struct job *job, const struct digest *chain);
/* The same, but only if its blob is there too: one that another image brought may have gone. */
json_t *layer_find_whole(const struct job *job, const struct digest *chain);

/* Applies the untar child's notes to the unpacked `dir` ("<tmp>/layer-2"): marks opaque
 * directories, and gives directories the layer did not describe the attributes they have below.
 * `parents` are the chain ids below, lowest first. */
int layer_apply_notes(const struct job *job, const char *dir, const struct unpack *u,
                      const struct digest *parents, size_t n, bool *ret_opaque_root, struct err *e);

/* Gives `dir`, which holds diff/, its layer.json and its name. Takes `meta`. If the store has
 * that layer already, its files stay, and `meta` says from now on which blob they are of. */
int layer_keep(const struct job *job, const char *dir, const struct digest *chain, json_t *meta,
               struct err *e);

/* Notes that the layer's bytes, packed otherwise, are this blob from now on. */
int layer_set_blob(const struct job *job, const struct digest *chain, const struct descriptor *blob,
                   struct err *e);

#endif
