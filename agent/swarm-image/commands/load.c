/* load.c - `swarm-image load`: an archive of images from stdin.
 *
 * The archive is unpacked by the same sandboxed children as a layer, into the job's own directory;
 * then its files are read, each below that directory, regular and bounded. manifest.json is what
 * `docker save` writes (names files, may name tags); an OCI layout has index.json and blobs by
 * digest (OCI image-spec image-layout.md). New archives of Docker are both: manifest.json first. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/image/config.h"
#include "agent/swarm-image/commands/verbs.h"
#include "agent/swarm-image/job/out.h"
#include "agent/swarm-image/layers/assemble.h"
#include "agent/swarm-image/layers/blobs.h"
#include "agent/swarm-image/layers/layer.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define IMAGES_MAX 256
#define TAGS_MAX   256

struct load {
    const struct job *job;
    int root; /* the unpacked archive */
    size_t images;
};

/* Opens a regular file of the archive. Symlinks stay in the archive: `docker save` once used them
 * for a layer that occurs twice. */
static int open_member(const struct load *l, const char *path, struct err *e)
{
    struct stat st;
    CLEANUP(closep) int fd = fs_open_in_root(l->root, path, O_RDONLY | O_NONBLOCK, 0, e);
    if (fd < 0)
        return fd;
    if (fstat(fd, &st) < 0)
        return err_errno(e, errno, "stat %s", path);
    if (!S_ISREG(st.st_mode))
        return err_set(e, ERR_INVALID, "%s is not a regular file", path);
    int out = fd;
    fd = -1;
    return out;
}

static int read_member(const struct load *l, const char *path, struct buf *ret, struct err *e)
{
    CLEANUP(closep) int fd = open_member(l, path, e);
    if (fd < 0)
        return fd;
    return fs_read_fd(fd, MANIFEST_BYTES_MAX, ret, e) < 0 ? err_wrap(e, "%s", path) : 0;
}

/* Copies a member into the blob store. `want`, if not none, is the digest it must have. */
static int keep_member(const struct load *l, const char *path, const struct digest *want,
                       struct descriptor *ret, struct err *e)
{
    struct stat st;
    CLEANUP(hasher_freep) struct hasher *h = hasher_new();
    CLEANUP(closep) int from = open_member(l, path, e);
    if (from < 0)
        return from;
    CLEANUP(closep) int to = blob_tmp(l->job, "blob-member", e);
    if (to < 0)
        return to;
    if (fstat(from, &st) < 0)
        return err_errno(e, errno, "stat %s", path);
    for (off_t left = st.st_size; left > 0;) {
        ssize_t n = copy_file_range(from, NULL, to, NULL, (size_t)left, 0);
        if (n <= 0)
            return err_errno(e, n < 0 ? errno : EIO, "copy %s", path);
        left -= n;
    }
    if (hash_range(h, to, 0, st.st_size, e) < 0)
        return err_wrap(e, "%s", path);
    *ret = (struct descriptor){.digest = hasher_finish(h), .size = st.st_size};
    if (want != NULL && !digest_is_none(want) && !digest_equal(want, &ret->digest))
        return err_set(e, ERR_CORRUPT, "%s has the digest sha256:%s", path, ret->digest.hex);
    return blob_keep(l->job, "blob-member", &ret->digest, e);
}

/* Whether the archive leaves out the file of layer `index`, which the store has. */
static bool is_left_out(const struct load *l, const char *path, const struct buf *config,
                        size_t index)
{
    CLEANUP(image_config_freep) struct image_config *c = NULL;
    struct err e = {0};
    struct digest chain = {0};
    CLEANUP(closep) int fd = open_member(l, path, &e);
    if (fd != ERR_NOT_FOUND || image_config_parse(&c, config->data, config->len, &e) < 0 ||
        index >= c->layers_len)
        return false;
    for (size_t i = 0; i <= index; i++)
        chain = digest_chain(&chain, &c->diff_ids[i]);
    CLEANUP(json_decrefp) json_t *stored = layer_find(l->job, &chain);
    return stored != NULL;
}

/* Tags as they were written, checked and normalised. */
static int read_tags(char *const *texts, json_t *ret, struct err *e)
{
    for (; texts != NULL && *texts != NULL; texts++) {
        struct reference r;
        if (reference_parse(&r, *texts, e) < 0)
            return err_wrap(e, "tag \"%.100s\"", *texts);
        if (r.digest == NULL) {
            reference_default_tag(&r);
            CLEANUP(freep) char *tagged = reference_tagged(&r);
            json_array_append_new(ret, json_string(tagged));
        }
        reference_done(&r);
        if (json_array_size(ret) > TAGS_MAX)
            return err_set(e, ERR_LIMIT, "more than %d tags", TAGS_MAX);
    }
    return 0;
}

/* A config that cannot be read is reported later. */
static bool is_for_other_platform(const struct job *job, const struct buf *config)
{
    CLEANUP(image_config_freep) struct image_config *c = NULL;
    struct err e = {0};
    return job->platform_asked && image_config_parse(&c, config->data, config->len, &e) == 0 &&
           c->architecture[0] != '\0' && strcmp(c->architecture, job->platform.architecture) != 0;
}

/* `config` and `blobs` are in hand: unpacks the layers and announces the image. Takes `tags`. */
static int finish_image(struct load *l, const struct buf *config, const struct descriptor *blobs,
                        size_t n, const struct digest *manifest, const char *manifest_type,
                        json_t *tags, struct err *e)
{
    struct assembly a = {0};
    struct digest id;
    if (is_for_other_platform(l->job, config)) {
        json_decref(tags);
        return 0;
    }
    int rv = assembly_init(&a, l->job, config, blobs, n, e);
    a.loading = true;
    if (rv == 0)
        rv = blob_write(l->job, config->data, config->len, &id, e);
    for (size_t i = 0; rv == 0 && i < a.len; i++)
        snprintf(a.layers[i].label, sizeof(a.layers[i].label), "%.12s", a.layers[i].diff_id.hex);
    if (rv == 0)
        rv = assemble(&a, e);
    if (rv == 0) {
        json_t *image = assembly_image(&a, &id, manifest, manifest_type);
        json_object_set(image, "tags", tags);
        out_line("image", image);
        l->images++;
    }
    json_decref(tags);
    assembly_done(&a);
    return rv;
}

static int load_docker_image(struct load *l, const json_t *j, struct err *e)
{
    const char *config_path = NULL;
    char **layers = NULL, **tags = NULL;
    struct buf config = {0};
    struct descriptor *blobs = NULL;
    json_t *tag_list = json_array();
    int rv = 0;
    if (json_get_string(j, "Config", &config_path, e) < 0 ||
        json_get_strings(j, "Layers", &layers, e) < 0 ||
        json_get_strings(j, "RepoTags", &tags, e) < 0 || read_tags(tags, tag_list, e) < 0)
        rv = e->code;
    else if (config_path == NULL)
        rv = err_set(e, ERR_INVALID, "no Config");
    size_t n = strv_len(layers);
    if (rv == 0 && n > MANIFEST_LAYERS_MAX)
        rv = err_set(e, ERR_LIMIT, "more than %d layers", MANIFEST_LAYERS_MAX);
    if (rv == 0)
        rv = read_member(l, config_path, &config, e);
    blobs = xcalloc(n + 1, sizeof(*blobs));
    for (size_t i = 0; rv == 0 && i < n; i++)
        if (!is_left_out(l, layers[i], &config, i))
            rv = keep_member(l, layers[i], NULL, &blobs[i], e);
    if (rv == 0) {
        struct digest none = {0};
        rv = finish_image(l, &config, blobs, n, &none, NULL, STEAL(tag_list), e);
    }
    json_decref(tag_list);
    buf_done(&config);
    free(blobs);
    strv_free(layers);
    strv_free(tags);
    return rv < 0 ? err_wrap(e, "manifest.json") : 0;
}

static int load_docker(struct load *l, const struct buf *text, struct err *e)
{
    CLEANUP(json_decrefp) json_t *j = json_parse((const char *)text->data, text->len, e);
    if (j == NULL)
        return err_wrap(e, "manifest.json");
    if (!json_is_array(j) || json_array_size(j) > IMAGES_MAX)
        return err_set(e, ERR_INVALID, "manifest.json is not an array, or is too long");
    for (size_t i = 0; i < json_array_size(j); i++)
        if (load_docker_image(l, json_array_get(j, i), e) < 0)
            return e->code;
    return 0;
}

static void blob_member(char path[96], const struct digest *d)
{
    snprintf(path, 96, "blobs/sha256/%s", d->hex);
}

static int read_blob(const struct load *l, const struct descriptor *d, struct buf *ret,
                     struct err *e)
{
    char path[96];
    blob_member(path, &d->digest);
    if (read_member(l, path, ret, e) < 0)
        return e->code;
    struct digest got = digest_of(ret->data, ret->len);
    if (!digest_equal(&got, &d->digest) || (int64_t)ret->len != d->size)
        return err_set(e, ERR_CORRUPT, "%s does not match the digest in its name", path);
    return 0;
}

/* The layout's name for an entry is a whole reference or only a tag; a tag alone names nothing. */
static json_t *oci_tags(const struct descriptor *d)
{
    json_t *tags = json_array();
    char *texts[] = {(char *)d->ref_name, NULL};
    if (strpbrk(d->ref_name, ":/") != NULL)
        (void)read_tags(texts, tags, NULL); /* a name of another kind: the image goes without */
    return tags;
}

static int load_oci_image(struct load *l, const struct descriptor *d, struct err *e)
{
    struct buf text = {0}, config = {0};
    struct manifest m = {0};
    struct digest kept;
    char path[96];
    int rv = read_blob(l, d, &text, e);
    if (rv == 0)
        rv = manifest_parse(&m, d->media_type, text.data, text.len, e);
    if (rv == 0 && m.kind != MANIFEST_IMAGE)
        rv = err_set(e, ERR_INVALID, "nested image indexes are not supported");
    if (rv == 0 && strcmp(m.config.media_type, MANIFEST_PLUGIN_CONFIG) == 0)
        rv = err_set(e, ERR_INVALID, "the archive has a plugin, not a container image");
    if (rv == 0)
        rv = read_blob(l, &m.config, &config, e);
    for (size_t i = 0; rv == 0 && i < m.len; i++) {
        struct descriptor found;
        blob_member(path, &m.entries[i].digest);
        if (is_left_out(l, path, &config, i))
            continue;
        rv = keep_member(l, path, &m.entries[i].digest, &found, e);
        if (rv == 0 && found.size != m.entries[i].size)
            rv = err_set(e, ERR_CORRUPT, "%s has %lld bytes instead of %lld", path,
                         (long long)found.size, (long long)m.entries[i].size);
    }
    if (rv == 0)
        rv = blob_write(l->job, text.data, text.len, &kept, e);
    if (rv == 0)
        rv = finish_image(l, &config, m.entries, m.len, &d->digest, m.media_type, oci_tags(d), e);
    manifest_done(&m);
    buf_done(&text);
    buf_done(&config);
    return rv < 0 ? err_wrap(e, "manifest sha256:%s", d->digest.hex) : 0;
}

/* An entry is an image, or an index of platforms of which we want ours. */
static int load_oci_entry(struct load *l, const struct descriptor *d, struct err *e)
{
    struct buf text = {0};
    struct manifest m = {0};
    if (strstr(d->media_type, "index") == NULL && strstr(d->media_type, "list") == NULL)
        return load_oci_image(l, d, e);
    int rv = read_blob(l, d, &text, e);
    if (rv == 0)
        rv = manifest_parse(&m, d->media_type, text.data, text.len, e);
    if (rv == 0) {
        const struct descriptor *chosen =
            m.kind == MANIFEST_INDEX ? manifest_choose(&m, &l->job->platform) : NULL;
        if (chosen == NULL) {
            rv = err_set(e, ERR_NOT_FOUND,
                         "no matching manifest for %s in the manifest list entries",
                         platform_text(&l->job->platform).s);
        } else {
            struct descriptor named = *chosen;
            memcpy(named.ref_name, d->ref_name, sizeof(named.ref_name));
            rv = load_oci_image(l, &named, e);
        }
    }
    manifest_done(&m);
    buf_done(&text);
    return rv;
}

static int load_oci(struct load *l, const struct buf *text, struct err *e)
{
    struct manifest index;
    if (manifest_parse(&index, NULL, text->data, text->len, e) < 0)
        return err_wrap(e, "index.json");
    int rv = 0;
    if (index.kind != MANIFEST_INDEX || index.len > IMAGES_MAX)
        rv = err_set(e, ERR_INVALID, "index.json is not an index, or is too long");
    for (size_t i = 0; rv == 0 && i < index.len; i++)
        rv = load_oci_entry(l, &index.entries[i], e);
    manifest_done(&index);
    return rv;
}

int verb_load(struct job *job, struct err *e)
{
    struct load l = {.job = job, .root = -1};
    struct buf text = {0};
    struct err missing;
    CLEANUP(freep) char *dir = xasprintf("%s/archive", job->tmp);
    if (unpack_stdin(job, dir, e) < 0)
        return e->code;
    l.root = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (l.root < 0)
        return err_errno(e, errno, "open %s", dir);
    int rv;
    if (read_member(&l, "manifest.json", &text, &missing) == 0)
        rv = load_docker(&l, &text, e);
    else if (missing.code == ERR_NOT_FOUND && read_member(&l, "index.json", &text, &missing) == 0)
        rv = load_oci(&l, &text, e);
    else
        rv = err_set(e, ERR_INVALID,
                     "the archive has no manifest.json and no index.json that can be read: %s",
                     missing.msg);
    if (rv == 0 && l.images == 0 && job->platform_asked)
        rv = err_set(e, ERR_NOT_FOUND, "the archive has no image for %s",
                     platform_text(&job->platform).s);
    else if (rv == 0 && l.images == 0)
        rv = err_set(e, ERR_INVALID, "the archive has no image");
    if (rv == 0)
        out_line("result", json_object());
    buf_done(&text);
    closep(&l.root);
    return rv;
}
