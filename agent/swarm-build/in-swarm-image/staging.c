/* staging.c - see staging.h. */
#include "agent/swarm-build/in-swarm-image/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/image/records.h"
#include "agent/swarm-build/in-swarm-image/layer_stack.h"
#include "agent/swarm-build/in-swarm-image/upper.h"
#include "agent/swarm-image/files/confined.h"
#include "agent/swarm-image/files/pack.h"
#include "agent/swarm-image/layers/blobs.h"
#include "agent/swarm-image/layers/layer.h"
#include "common/disk/checksum.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/path.h"

#define UPPER "/upper"

char *staging_directory(const struct job *job, struct err *e)
{
    CLEANUP(freep) char *layer = xasprintf("%s/layer", job->tmp);
    CLEANUP(freep) char *diff = xasprintf("%s/diff", layer);
    return fs_mkdirs(layer, 0700, e) < 0 || fs_mkdirs(diff, 0755, e) < 0 ? NULL : STEAL(diff);
}

/* ---------------------------------------------------------------- the tar, in the child */

static int pack_children(struct pack *p, const struct upper *u, int dir, const char *path,
                         struct err *e);

static int pack_child(struct pack *p, const struct upper *u, int dir, const char *path,
                      struct err *e)
{
    const char *name = strrchr(path, '/') + 1;
    struct stat st;
    CLEANUP(closep) int below = -1;
    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return err_errno(e, errno, "stat %s", path);
    if (overlay_is_whiteout(&st))
        return pack_whiteout(p, path + 1, e);
    if (pack_entry(p, dir, name, &st, path + 1, e) < 0 ||
        (S_ISDIR(st.st_mode) && pack_open_dir(dir, name, &below, e) < 0))
        return e->code;
    if (below < 0)
        return 0;
    CLEANUP(freep) char *opaque_mark = xasprintf("%s/.wh..opq", path + 1);
    if (map_gets(&u->opaque, path) != NULL && pack_whiteout(p, opaque_mark, e) < 0)
        return e->code;
    return pack_children(p, u, below, path, e);
}

static int pack_children(struct pack *p, const struct upper *u, int dir, const char *path,
                         struct err *e)
{
    char **names = NULL;
    int rv = pack_names(dir, -1, &names, e);
    for (char **name = names; rv == 0 && *name != NULL; name++) {
        CLEANUP(freep) char *child = xasprintf("%s/%s", path, *name);
        rv = pack_child(p, u, dir, child, e);
    }
    strv_free(names);
    return rv;
}

static int pack_in_child(void *upper, struct confined_result *ret, struct err *e)
{
    (void)ret;
    CLEANUP(closep) int root = open(UPPER, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (root < 0)
        return err_errno(e, errno, "open the layer");
    struct pack *p = pack_new(CONFINED_FD);
    return pack_finish(p, pack_children(p, upper, root, "", e), e);
}

/* ---------------------------------------------------------------- staging */

static int write_blob(const struct job *job, struct upper *u, struct descriptor *ret, struct err *e)
{
    CLEANUP(closep) int fd = blob_tmp(job, "blob", e);
    CLEANUP(confined_done) struct confined c = {.job = job, .kind = SANDBOX_INSIDE, .fd = fd};
    CLEANUP(hasher_freep) struct hasher *h = hasher_new();
    confined_bind(&c, UPPER, u->dir, CONFINED_READ);
    if (fd < 0 || confined_run(&c, pack_in_child, u, e) < 0)
        return e->code;
    ret->size = lseek(fd, 0, SEEK_END);
    if (hash_range(h, fd, 0, ret->size, e) < 0)
        return e->code;
    ret->digest = hasher_finish(h);
    return 0;
}

static int write_meta(const struct job *job, const json_t *meta, struct err *e)
{
    CLEANUP(freep) char *text = json_text(meta);
    CLEANUP(buf_done) struct buf file = {0};
    CLEANUP(closep) int fd = blob_tmp(job, "layer/layer.json", e);
    checksum_add(CHECKSUM_JSON, text, strlen(text), &file);
    return fd < 0 ? fd : fs_write_all(fd, file.data, file.len, e);
}

int staging_finish(const struct job *job, const FilesRequest *r, FilesResult *ret, struct err *e)
{
    CLEANUP(freep) char *diff = xasprintf("%s/layer/diff", job->tmp);
    CLEANUP(upper_done)
    struct upper u = {
        .dir = diff,
        .layers = r->base_layers,
        .n_layers = r->n_base_layers,
        .mount_points = r->mount_points,
        .n_mount_points = r->n_mount_points,
        .has_run = r->operation == FILES_OPERATION__COMMIT,
        .id_base = r->id_base,
        .time_max_s = r->clamps_times ? r->time_max_s : INT64_MAX,
        .limits = job->limits,
    };
    struct descriptor blob = {0};
    struct digest parent = {0};
    if (r->base_chain[0] != '\0' && !digest_parse(r->base_chain, &parent))
        return err_set(e, ERR_INVALID, "the base has no valid chain id");
    if (upper_normalize(&u, e) < 0 || (u.entries > 0 && write_blob(job, &u, &blob, e) < 0))
        return e->code;
    if (u.entries == 0)
        return 0;
    const struct image_layer layer = {.chain = digest_chain(&parent, &blob.digest),
                                      .diff_id = blob.digest,
                                      .blob = blob.digest,
                                      .blob_size = blob.size,
                                      .size = (int64_t)u.bytes};
    protocol_add_layer(ret->image, &layer, diff);
    CLEANUP(json_decrefp)
    json_t *meta = json_pack(
        "{s:s, s:s, s:s, s:I, s:I, s:I, s:b}", "diff_id", digest_text(&blob.digest).s, "parent",
        r->base_chain, "blob", digest_text(&blob.digest).s, "blob_size", (json_int_t)blob.size,
        "size", (json_int_t)u.bytes, "entries", (json_int_t)u.entries, "opaque_root", false);
    return write_meta(job, meta, e);
}

int operation_commit(struct job *job, FilesRequest *r, FilesResult *ret, struct err *e)
{
    CLEANUP(freep) char *diff = staging_directory(job, e);
    if (diff == NULL)
        return e->code;
    if (rename(r->dir, diff) < 0)
        return err_errno(e, errno, "move %s to %s", r->dir, diff);
    return staging_finish(job, r, ret, e);
}

/* ---------------------------------------------------------------- publishing */

static int move_into_store(const struct job *job, const struct image_layer *layer, const char *diff,
                           struct err *e)
{
    CLEANUP(freep) char *dir = path_resolve(diff, "..");
    CLEANUP(freep) char *blob_from = path_resolve(dir, "../blob");
    CLEANUP(freep) char *blob_to = xasprintf("%s/blobs/sha256/%s", job->store, layer->blob.hex);
    CLEANUP(freep) char *to = xasprintf("%s/layers/%s", job->store, layer->chain.hex);
    if (rename(blob_from, blob_to) < 0)
        return err_errno(e, errno, "move %s to %s", blob_from, blob_to);
    if (rename(dir, to) == 0)
        return 0;
    if (errno != EEXIST && errno != ENOTEMPTY)
        return err_errno(e, errno, "move %s to %s", dir, to);
    /* The store has a layer of that name, whose blob or layer.json is gone. */
    json_t *meta = image_layer_json(layer);
    json_object_del(meta, "chain");
    return layer_keep(job, dir, &layer->chain, meta, e);
}

static int sync_in_store(const struct job *job, const char *name, int (*sync_fn)(int),
                         struct err *e)
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", job->store, name);
    CLEANUP(closep) int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 || sync_fn(fd) < 0 ? err_errno(e, errno, "sync %s", path) : 0;
}

int operation_publish(struct job *job, FilesRequest *r, FilesResult *ret, struct err *e)
{
    bool has_synced = false;
    for (size_t i = 0; i < r->image->n_layers; i++) {
        const char *staged = r->image->layers[i]->dir;
        struct image_layer layer;
        if (protocol_read_layer(r->image->layers[i], &layer, e) < 0)
            return e->code;
        CLEANUP(freep) char *dir = xasprintf("%s/layers/%s/diff", job->store, layer.chain.hex);
        CLEANUP(json_decrefp) json_t *stored = layer_find_whole(job, &layer.chain);
        if (stored != NULL) {
            json_object_set_new(stored, "chain", json_string(r->image->layers[i]->chain));
            layer = (struct image_layer){0};
            if (image_layer_from_json(&layer, stored, e) < 0)
                return err_wrap(e, "%s", dir);
        } else if (strcmp(dir, staged) != 0) {
            if ((!has_synced && sync_in_store(job, ".", syncfs, e) < 0) ||
                move_into_store(job, &layer, staged, e) < 0)
                return e->code;
            has_synced = true;
        }
        protocol_add_layer(ret->image, &layer, dir);
    }
    if (has_synced && (sync_in_store(job, "blobs/sha256", fsync, e) < 0 ||
                       sync_in_store(job, "layers", fsync, e) < 0))
        return e->code;
    return 0;
}
