/* staging.c - see staging.h. */
#include "agent/swarm-image/build/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/swarm-image/build/confined.h"
#include "agent/swarm-image/build/layer_stack.h"
#include "agent/swarm-image/build/operations.h"
#include "agent/swarm-image/build/upper.h"
#include "agent/swarm-image/files/pack.h"
#include "agent/swarm-image/job/out.h"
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

/* Takes `meta`. */
static json_t *describe(json_t *meta, const struct digest *chain, const char *dir)
{
    json_object_set_new(meta, "chain", json_string(digest_text(chain).s));
    json_object_set_new(meta, "dir", json_string(dir));
    return meta;
}

int staging_finish(const struct job *job, struct err *e)
{
    const json_t *base = json_object_get(job->details, "base");
    const json_t *time_max = json_object_get(base, "time_max");
    CLEANUP(freep) char *diff = xasprintf("%s/layer/diff", job->tmp);
    CLEANUP(upper_done)
    struct upper u = {
        .dir = diff,
        .layers = json_object_get(base, "layers"),
        .mount_points = json_object_get(job->details, "mount_points"),
        .id_base = (uint32_t)json_integer_value(json_object_get(job->details, "id_base")),
        .time_max_s = time_max != NULL ? json_integer_value(time_max) : INT64_MAX,
        .limits = job->limits,
    };
    struct descriptor blob = {0};
    struct digest parent = {0};
    const char *parent_text = operation_text(base, "chain");
    if (parent_text[0] != '\0' && !digest_parse(parent_text, &parent))
        return err_set(e, ERR_INVALID, "the base has no valid chain id");
    if (upper_normalize(&u, e) < 0 || (u.entries > 0 && write_blob(job, &u, &blob, e) < 0))
        return e->code;
    if (u.entries == 0) {
        out_line("result", json_pack("{s:[]}", "layers"));
        return 0;
    }
    const struct digest chain = digest_chain(&parent, &blob.digest);
    CLEANUP(json_decrefp)
    json_t *meta = json_pack(
        "{s:s, s:s, s:s, s:I, s:I, s:I, s:b}", "diff_id", digest_text(&blob.digest).s, "parent",
        parent_text, "blob", digest_text(&blob.digest).s, "blob_size", (json_int_t)blob.size,
        "size", (json_int_t)u.bytes, "entries", (json_int_t)u.entries, "opaque_root", false);
    if (write_meta(job, meta, e) < 0)
        return e->code;
    out_line("result", json_pack("{s:[o]}", "layers", describe(STEAL(meta), &chain, diff)));
    return 0;
}

int operation_commit(struct job *job, struct err *e)
{
    const char *upper = operation_text(job->details, "dir");
    CLEANUP(freep) char *diff = staging_directory(job, e);
    if (diff == NULL)
        return e->code;
    if (rename(upper, diff) < 0)
        return err_errno(e, errno, "move %s to %s", upper, diff);
    return staging_finish(job, e);
}

/* ---------------------------------------------------------------- publishing */

/* The store has a layer of that name, whose blob or layer.json is gone. */
static int repair(const struct job *job, const char *dir, const struct digest *chain,
                  const json_t *layer, struct err *e)
{
    json_t *meta = json_deep_copy(layer);
    json_object_del(meta, "chain");
    json_object_del(meta, "dir");
    return layer_keep(job, dir, chain, meta, e);
}

static int move_into_store(const struct job *job, const json_t *layer, const struct digest *chain,
                           struct err *e)
{
    struct digest blob;
    if (!digest_parse(operation_text(layer, "blob"), &blob))
        return err_set(e, ERR_INVALID, "a staged layer has no valid blob");
    CLEANUP(freep) char *dir = path_resolve(operation_text(layer, "dir"), "..");
    CLEANUP(freep) char *blob_from = path_resolve(dir, "../blob");
    CLEANUP(freep) char *blob_to = xasprintf("%s/blobs/sha256/%s", job->store, blob.hex);
    CLEANUP(freep) char *to = xasprintf("%s/layers/%s", job->store, chain->hex);
    if (rename(blob_from, blob_to) < 0)
        return err_errno(e, errno, "move %s to %s", blob_from, blob_to);
    if (rename(dir, to) == 0)
        return 0;
    if (errno != EEXIST && errno != ENOTEMPTY)
        return err_errno(e, errno, "move %s to %s", dir, to);
    return repair(job, dir, chain, layer, e);
}

static int sync_in_store(const struct job *job, const char *name, int (*sync_fn)(int),
                         struct err *e)
{
    CLEANUP(freep) char *path = xasprintf("%s/%s", job->store, name);
    CLEANUP(closep) int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 || sync_fn(fd) < 0 ? err_errno(e, errno, "sync %s", path) : 0;
}

int operation_publish(struct job *job, struct err *e)
{
    const json_t *layers = json_object_get(job->details, "layers");
    CLEANUP(json_decrefp) json_t *published = json_array();
    bool has_synced = false;
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const json_t *layer = json_array_get(layers, i);
        struct digest chain;
        if (!digest_parse(operation_text(layer, "chain"), &chain))
            return err_set(e, ERR_INVALID, "layer %zu has no valid chain id", i);
        CLEANUP(freep) char *dir = xasprintf("%s/layers/%s/diff", job->store, chain.hex);
        json_t *meta = layer_find_whole(job, &chain);
        if (meta == NULL && strcmp(dir, operation_text(layer, "dir")) != 0) {
            if ((!has_synced && sync_in_store(job, ".", syncfs, e) < 0) ||
                move_into_store(job, layer, &chain, e) < 0)
                return e->code;
            has_synced = true;
        }
        json_array_append_new(published,
                              describe(meta != NULL ? meta : json_deep_copy(layer), &chain, dir));
    }
    if (has_synced && (sync_in_store(job, "blobs/sha256", fsync, e) < 0 ||
                       sync_in_store(job, "layers", fsync, e) < 0))
        return e->code;
    out_line("result", json_pack("{s:O}", "layers", published));
    return 0;
}
