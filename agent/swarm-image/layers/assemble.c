/* assemble.c - see assemble.h. */
#include "agent/swarm-image/layers/assemble.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/image/config.h"
#include "agent/swarm-image/job/out.h"
#include "agent/swarm-image/layers/blobs.h"
#include "agent/swarm-image/layers/download.h"
#include "agent/swarm-image/layers/layer.h"
#include "common/clock.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define SHOW_EVERY_MS 100

int assembly_init(struct assembly *a, const struct job *job, const struct buf *config,
                  const struct descriptor *blobs, size_t n, struct err *e)
{
    CLEANUP(image_config_freep) struct image_config *c = NULL;
    if (image_config_parse(&c, config->data, config->len, e) < 0)
        return err_wrap(e, "image config");
    if (c->layers_len != n)
        return err_set(e, ERR_INVALID, "the config has %zu diff ids, the manifest %zu layers",
                       c->layers_len, n);
    *a = (struct assembly){.job = job, .layers = xcalloc(n + 1, sizeof(*a->layers)), .len = n};
    struct digest chain = {0};
    for (size_t i = 0; i < n; i++) {
        struct layer *l = &a->layers[i];
        l->fd = -1;
        l->blob = blobs[i];
        l->diff_id = c->diff_ids[i];
        l->chain = chain = digest_chain(&chain, &l->diff_id);
        snprintf(l->label, sizeof(l->label), "%.12s", l->blob.digest.hex);
    }
    return 0;
}

void assembly_done(struct assembly *a)
{
    for (size_t i = 0; i < a->len; i++) {
        struct layer *l = &a->layers[i];
        closep(&l->fd);
        download_free(l->download);
        unpack_done(&l->unpack);
        json_decref(l->meta);
    }
    free(a->layers);
    *a = (struct assembly){0};
}

/* At most ten lines a second and layer; `done` always shows. */
static void show(struct layer *l, const char *status, int64_t current, bool done)
{
    int64_t now = (int64_t)time_monotonic_ms();
    if (!done && (current == l->shown || now - l->shown_ms < SHOW_EVERY_MS))
        return;
    l->shown = current;
    l->shown_ms = now;
    out_progress(l->label, status, current, l->blob.size);
}

/* A registry does not check that it has a blob for which the manifest gives a URL. */
static bool may_reuse_blob(const struct assembly *a, size_t i)
{
    const struct layer *l = &a->layers[i];
    bool has_url = a->manifest != NULL && manifest_layer_url(a->manifest, i, 0) != NULL;
    return job_may_reuse(a->job, &l->blob.digest) && (!has_url || job_may_reuse(a->job, &l->chain));
}

/* This repository has sent the layer to an earlier pull, which may have failed before it had an
 * image. */
static bool is_proven_by_repository(const struct job *job, const json_t *meta)
{
    const char *repository = json_string_value(json_object_get(meta, "proven_by"));
    if (repository == NULL)
        return false;
    CLEANUP(freep) char *name = reference_name(&job->ref);
    return strcmp(repository, name) == 0;
}

/* The stored layer's layer.json, or NULL. A proven blob counts only for the layer made from it. */
static json_t *find_reusable(const struct assembly *a, size_t i)
{
    const struct layer *l = &a->layers[i];
    CLEANUP(json_decrefp) json_t *meta = layer_find_whole(a->job, &l->chain);
    const char *blob = json_string_value(json_object_get(meta, "blob"));
    bool has_same_blob = blob != NULL && strcmp(blob, digest_text(&l->blob.digest).s) == 0;
    if (job_may_reuse(a->job, &l->chain) || (has_same_blob && may_reuse_blob(a, i)) ||
        is_proven_by_repository(a->job, meta))
        return STEAL(meta);
    return NULL;
}

static void find_existing(struct assembly *a)
{
    for (size_t i = 0; i < a->len; i++) {
        struct layer *l = &a->layers[i];
        l->meta = find_reusable(a, i);
        if (l->meta != NULL) {
            l->state = LAYER_KEPT;
            json_object_set_new(l->meta, "chain", json_string(digest_text(&l->chain).s));
        }
        if (!a->loading)
            out_progress(l->label, l->meta != NULL ? "Already exists" : "Pulling fs layer", 0, 0);
    }
}

static bool is_being_fetched(const struct assembly *a, const struct digest *d)
{
    for (size_t i = 0; i < a->len; i++)
        if (a->layers[i].state == LAYER_FETCH && digest_equal(&a->layers[i].blob.digest, d))
            return true;
    return false;
}

static size_t count(const struct assembly *a, enum layer_state state)
{
    size_t n = 0;
    for (size_t i = 0; i < a->len; i++)
        n += a->layers[i].state == state;
    return n;
}

/* The blob's own size counts from here on: its manifest may be wrong. */
static int open_blob(const struct assembly *a, struct layer *l, struct err *e)
{
    struct stat st;
    l->fd = blob_open(a->job, &l->blob.digest, e);
    if (l->fd < 0)
        return l->fd;
    if (fstat(l->fd, &st) < 0)
        return err_errno(e, errno, "stat layer sha256:%s", l->blob.digest.hex);
    l->blob.size = st.st_size;
    l->state = LAYER_READY;
    return 0;
}

/* Starts what there is room for. */
static int begin_fetches(struct assembly *a, struct err *e)
{
    uint64_t wanted = a->job->limits.parallel_downloads;
    uint64_t room = wanted > 0 && wanted < FETCH_PARALLEL_MAX ? wanted : FETCH_PARALLEL_MAX;
    for (size_t i = 0; i < a->len && count(a, LAYER_FETCH) < room; i++) {
        struct layer *l = &a->layers[i];
        if (l->state != LAYER_WAIT || is_being_fetched(a, &l->blob.digest))
            continue;
        if (may_reuse_blob(a, i) && open_blob(a, l, e) == 0)
            continue; /* another layer, image or attempt has brought it */
        if (a->fetcher == NULL ||
            download_start(&l->download, a->job, a->fetcher, a->manifest, i, e) < 0)
            return err_wrap(e, "layer %zu", i);
        l->state = LAYER_FETCH;
    }
    return 0;
}

static int on_fetch_event(struct assembly *a, struct err *e)
{
    struct fetch_event ev;
    if (fetcher_next(a->fetcher, &ev, e) < 0)
        return e->code;
    if (ev.id >= a->len || a->layers[ev.id].state != LAYER_FETCH)
        return err_set(e, ERR_INTERNAL,
                       "the download process sent a message about an unknown layer");
    struct layer *l = &a->layers[ev.id];
    if (ev.kind == FETCH_RETRY)
        out_status(l->label, "Retrying in %lld second%s", (long long)ev.bytes,
                   ev.bytes == 1 ? "" : "s");
    if (ev.kind == FETCH_BYTES || ev.kind == FETCH_DONE)
        show(l, "Downloading", ev.bytes, false);
    if (ev.kind == FETCH_DONE)
        out_progress(l->label, "Verifying Checksum", 0, 0);
    int rv = download_advance(l->download, &ev, e);
    if (rv <= 0)
        return rv;
    download_free(STEAL(l->download));
    out_progress(l->label, "Download complete", 0, 0);
    return open_blob(a, l, e);
}

static char *layer_tmp(const struct assembly *a, const struct layer *l)
{
    return xasprintf("%s/layer-%zu-%.12s", a->job->tmp, (size_t)(l - a->layers),
                     l->blob.digest.hex);
}

static int begin_unpack(struct assembly *a, struct layer *l, struct err *e)
{
    CLEANUP(freep) char *dir = layer_tmp(a, l);
    CLEANUP(freep) char *diff = xasprintf("%s/diff", dir);
    CLEANUP(freep) char *empty = xasprintf("%s/empty", a->job->tmp);
    if (mkdir(dir, 0700) < 0 || mkdir(diff, 0755) < 0)
        return err_errno(e, errno, "mkdir %s", dir);
    if (fs_mkdirs(empty, 0755, e) < 0)
        return e->code;
    l->state = LAYER_UNPACK;
    return unpack_start(&l->unpack, l->fd, diff, empty, &a->job->limits, true, e);
}

static int begin_unpacks(struct assembly *a, struct err *e)
{
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    size_t room = cpus < 1 ? 1 : cpus > 3 ? 3 : (size_t)cpus;
    for (size_t i = 0; i < a->len && count(a, LAYER_UNPACK) < room; i++)
        if (a->layers[i].state == LAYER_READY && begin_unpack(a, &a->layers[i], e) < 0)
            return err_wrap(e, "layer %zu", i);
    return 0;
}

static int step_unpack(const struct assembly *a, struct layer *l, struct err *e)
{
    int rv = unpack_step(&l->unpack, e);
    if (!a->silent)
        show(l, "Extracting", (int64_t)lseek(l->fd, 0, SEEK_CUR), false);
    if (rv <= 0)
        return rv < 0 ? err_wrap(e, "failed to register layer sha256:%s", l->blob.digest.hex) : 0;
    closep(&l->fd);
    if (digest_is_none(&l->diff_id))
        l->diff_id = l->chain = l->unpack.diff_id;
    /* Since version 20.10, Docker gives a plugin's layer the digest of its compressed bytes. */
    bool is_named_by_blob = a->job->is_plugin && digest_equal(&l->blob.digest, &l->diff_id);
    if (!is_named_by_blob && !digest_equal(&l->unpack.diff_id, &l->diff_id))
        return err_set(e, ERR_CORRUPT,
                       "failed to register layer: layer sha256:%s unpacks to diff id sha256:%s, "
                       "its config says sha256:%s",
                       l->blob.digest.hex, l->unpack.diff_id.hex, l->diff_id.hex);
    l->state = LAYER_UNPACKED;
    return 0;
}

static int store_layer(struct assembly *a, size_t i, struct err *e)
{
    struct layer *l = &a->layers[i];
    CLEANUP(freep) char *dir = layer_tmp(a, l);
    CLEANUP(freep) struct digest *parents = xcalloc(i + 1, sizeof(*parents));
    bool opaque_root;
    for (size_t k = 0; k < i; k++)
        parents[k] = a->layers[k].chain;
    if (layer_apply_notes(a->job, dir, &l->unpack, parents, i, &opaque_root, e) < 0)
        return err_wrap(e, "layer %zu", i);
    l->meta = json_pack(
        "{s:s, s:s, s:s, s:I, s:I, s:I, s:b}", "diff_id", digest_text(&l->diff_id).s, "parent",
        i > 0 ? digest_text(&parents[i - 1]).s : "", "blob", digest_text(&l->blob.digest).s,
        "blob_size", (json_int_t)l->blob.size, "size", (json_int_t)l->unpack.bytes, "entries",
        (json_int_t)l->unpack.entries, "opaque_root", opaque_root);
    if (!job_may_reuse(a->job, &l->chain)) {
        CLEANUP(freep) char *name = reference_name(&a->job->ref);
        json_object_set_new(l->meta, "proven_by", json_string(name));
    }
    if (layer_keep(a->job, dir, &l->chain, json_incref(l->meta), e) < 0)
        return err_wrap(e, "layer %zu", i);
    return 0;
}

/* A stored layer that was unpacked again only as a proof stays as it is, with its own blob. */
static int keep(struct assembly *a, size_t i, struct err *e)
{
    struct layer *l = &a->layers[i];
    l->meta = job_may_reuse(a->job, &l->chain) ? NULL : layer_find_whole(a->job, &l->chain);
    if (l->meta == NULL && store_layer(a, i, e) < 0)
        return e->code;
    json_object_set_new(l->meta, "chain", json_string(digest_text(&l->chain).s));
    unpack_done(&l->unpack);
    if (!a->loading)
        out_progress(l->label, "Pull complete", 0, 0);
    else if (!a->silent)
        out_progress(l->label, "Loading layer", l->blob.size, l->blob.size);
    l->state = LAYER_KEPT;
    return 0;
}

static int wait_for_news(const struct assembly *a, bool *ret_fetcher, struct err *e)
{
    struct pollfd fds[1 + 3 * UNPACK_POLL_MAX];
    size_t n = 0;
    if (a->fetcher != NULL)
        fds[n++] = (struct pollfd){.fd = a->fetcher->fd, .events = POLLIN};
    for (size_t i = 0; i < a->len; i++)
        if (a->layers[i].state == LAYER_UNPACK)
            n += unpack_poll(&a->layers[i].unpack, fds + n);
    if (poll(fds, n, 1000) < 0 && errno != EINTR)
        return err_errno(e, errno, "poll");
    *ret_fetcher = a->fetcher != NULL && fds[0].revents != 0;
    return 0;
}

/* Everything that can be done now; *ret_left is how many layers are not kept yet. */
static int advance(struct assembly *a, size_t *ret_left, struct err *e)
{
    for (size_t i = 0; i < a->len; i++)
        if (a->layers[i].state == LAYER_UNPACK && step_unpack(a, &a->layers[i], e) < 0)
            return e->code;
    for (size_t i = 0; i < a->len && a->layers[i].state >= LAYER_UNPACKED; i++)
        if (a->layers[i].state == LAYER_UNPACKED && keep(a, i, e) < 0)
            return e->code;
    *ret_left = a->len - count(a, LAYER_KEPT);
    if (begin_fetches(a, e) < 0 || begin_unpacks(a, e) < 0)
        return e->code;
    return 0;
}

/* The image record comes next, and must never speak of what a power cut could take back. */
static int sync_store(const struct job *job, struct err *e)
{
    CLEANUP(closep) int fd = open(job->store, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || syncfs(fd) < 0)
        return err_errno(e, errno, "sync %s", job->store);
    return 0;
}

int assemble(struct assembly *a, struct err *e)
{
    size_t left = 0;
    find_existing(a);
    for (;;) {
        bool news = false;
        if (advance(a, &left, e) < 0)
            return e->code;
        if (left == 0)
            return sync_store(a->job, e);
        if (wait_for_news(a, &news, e) < 0 || (news && on_fetch_event(a, e) < 0))
            return e->code;
    }
}

json_t *assembly_image(const struct assembly *a, const struct digest *config,
                       const struct digest *manifest, const char *manifest_type)
{
    json_t *layers = json_array();
    for (size_t i = 0; i < a->len; i++) {
        assert(a->layers[i].state == LAYER_KEPT);
        json_array_append(layers, a->layers[i].meta);
    }
    return json_pack("{s:s, s:s, s:s, s:o}", "id", digest_text(config).s, "manifest",
                     digest_is_none(manifest) ? "" : digest_text(manifest).s, "manifest_type",
                     manifest_type != NULL ? manifest_type : "", "layers", layers);
}

int assemble_made(const struct job *job, const struct buf *config, const struct descriptor *blobs,
                  size_t n, struct err *e)
{
    struct assembly a = {0};
    struct digest id, none = {0};
    int rv = assembly_init(&a, job, config, blobs, n, e);
    a.loading = a.silent = true;
    if (rv == 0)
        rv = blob_write(job, config->data, config->len, &id, e);
    if (rv == 0)
        rv = assemble(&a, e);
    if (rv == 0) {
        out_line("image", assembly_image(&a, &id, &none, NULL));
        out_line("result", json_pack("{s:s}", "id", digest_text(&id).s));
    }
    assembly_done(&a);
    return rv;
}
