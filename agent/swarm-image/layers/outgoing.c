/* outgoing.c - see outgoing.h. */
#include "agent/swarm-image/layers/outgoing.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/image/config.h"
#include "agent/swarm-image/job/out.h"
#include "agent/swarm-image/layers/blobs.h"
#include "agent/swarm-image/layers/layer.h"
#include "agent/swarm-image/layers/recompress.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define OCI_MANIFEST "application/vnd.oci.image.manifest.v1+json"
#define OCI_CONFIG   "application/vnd.oci.image.config.v1+json"
#define OCI_LAYER    "application/vnd.oci.image.layer.v1.tar"

static int read_whole(const struct job *job, const struct digest *d, struct buf *ret, struct err *e)
{
    CLEANUP(closep) int fd = blob_open(job, d, e);
    if (fd < 0 || fs_read_fd(fd, MANIFEST_BYTES_MAX, ret, e) < 0)
        return e->code;
    struct digest got = digest_of(ret->data, ret->len);
    return digest_equal(&got, d) ? 0 : err_set(e, ERR_CORRUPT, "damaged on disk");
}

/* Is the blob there, in its length? */
static bool is_whole(const struct job *job, const struct descriptor *d)
{
    struct err e;
    struct stat st;
    CLEANUP(closep) int fd = blob_open(job, &d->digest, &e);
    return fd >= 0 && fstat(fd, &st) == 0 && st.st_size == d->size;
}

/* The manifest that the image came with; false if there is none that fits what is here. */
static bool read_original(struct outgoing *o, const struct job *job, const json_t *image)
{
    struct err e;
    struct buf text = {0};
    const char *digest = "";
    if (json_get_string(image, "manifest", &digest, &e) < 0 ||
        !digest_parse(digest, &o->manifest.digest))
        return false;
    bool fits = read_whole(job, &o->manifest.digest, &text, &e) == 0 &&
                manifest_parse(&o->parts, NULL, text.data, text.len, &e) == 0;
    o->manifest.size = (int64_t)text.len;
    buf_done(&text);
    if (!fits)
        return false;
    memcpy(o->manifest.media_type, o->parts.media_type, sizeof(o->manifest.media_type));
    fits = o->parts.kind == MANIFEST_IMAGE && is_whole(job, &o->parts.config);
    for (size_t i = 0; fits && i < o->parts.len; i++)
        fits = is_whole(job, &o->parts.entries[i]);
    if (!fits)
        manifest_done(&o->parts);
    return fits;
}

/* From now on the store has the layer as it goes out: next time nothing is to be done. */
static int repack(const struct job *job, int fd, const struct digest *diff_id,
                  const struct digest *chain, struct descriptor *layer, struct err *e)
{
    if (recompress(job, fd, diff_id, layer, e) < 0 || layer_set_blob(job, chain, layer, e) < 0)
        return e->code;
    out_line("repacked",
             json_pack("{s:s, s:s, s:I}", "chain", digest_text(chain).s, "blob",
                       digest_text(&layer->digest).s, "blob_size", (json_int_t)layer->size));
    return 0;
}

/* A layer as it lies here: what kind of bytes it is stands at its beginning. */
static int describe_layer(const struct job *job, const struct digest *diff_id,
                          const struct digest *chain, enum outgoing_for what_for,
                          struct descriptor *layer, struct err *e)
{
    struct stat st;
    unsigned char head[4] = {0};
    CLEANUP(closep) int fd = blob_open(job, &layer->digest, e);
    if (fd < 0)
        return fd;
    if (fstat(fd, &st) < 0 || pread(fd, head, sizeof(head), 0) < 0)
        return err_errno(e, errno, "read");
    layer->size = st.st_size;
    const char *packed = memcmp(head, "\x1f\x8b", 2) == 0           ? "+gzip"
                         : memcmp(head, "\x28\xb5\x2f\xfd", 4) == 0 ? "+zstd"
                                                                    : "";
    bool other = memcmp(head, "BZh", 3) == 0 || memcmp(head, "\xfd\x37\x7a\x58", 4) == 0;
    if (other || (packed[0] == '\0' && what_for == FOR_REGISTRY)) {
        if (repack(job, fd, diff_id, chain, layer, e) < 0)
            return e->code;
        packed = "+gzip";
    }
    snprintf(layer->media_type, sizeof(layer->media_type), OCI_LAYER "%s", packed);
    return 0;
}

static json_t *descriptor_json(const struct descriptor *d)
{
    return json_pack("{s:s, s:s, s:I}", "mediaType", d->media_type, "digest",
                     digest_text(&d->digest).s, "size", (json_int_t)d->size);
}

static int write_manifest(struct outgoing *o, const struct job *job, struct err *e)
{
    json_t *layers = json_array();
    for (size_t i = 0; i < o->parts.len; i++)
        json_array_append_new(layers, descriptor_json(&o->parts.entries[i]));
    CLEANUP(json_decrefp)
    json_t *j = json_pack("{s:i, s:s, s:o, s:o}", "schemaVersion", 2, "mediaType", OCI_MANIFEST,
                          "config", descriptor_json(&o->parts.config), "layers", layers);
    CLEANUP(freep) char *text = json_dumps(j, JSON_COMPACT);
    snprintf(o->manifest.media_type, sizeof(o->manifest.media_type), "%s", OCI_MANIFEST);
    o->manifest.size = (int64_t)strlen(text);
    return blob_write(job, text, strlen(text), &o->manifest.digest, e);
}

static int make_manifest(struct outgoing *o, const struct job *job, const struct digest *id,
                         const json_t *layers, enum outgoing_for what_for, struct err *e)
{
    struct buf text = {0};
    CLEANUP(image_config_freep) struct image_config *config = NULL;
    int rv = read_whole(job, id, &text, e);
    if (rv == 0)
        rv = image_config_parse(&config, text.data, text.len, e);
    o->parts = (struct manifest){.kind = MANIFEST_IMAGE, .len = json_array_size(layers)};
    o->parts.config =
        (struct descriptor){.media_type = OCI_CONFIG, .digest = *id, .size = (int64_t)text.len};
    o->parts.entries = xcalloc(o->parts.len + 1, sizeof(*o->parts.entries));
    buf_done(&text);
    if (rv == 0 && config->layers_len != o->parts.len)
        rv = err_set(e, ERR_CORRUPT, "its config and its record differ in their number of layers");
    struct digest chain = {0};
    for (size_t i = 0; rv == 0 && i < o->parts.len; i++) {
        struct descriptor *layer = &o->parts.entries[i];
        const char *blob = json_string_value(json_array_get(layers, i));
        if (blob == NULL || !digest_parse(blob, &layer->digest))
            return err_set(e, ERR_INVALID, "layer %zu has no digest", i);
        chain = digest_chain(&chain, &config->diff_ids[i]);
        rv = describe_layer(job, &config->diff_ids[i], &chain, what_for, layer, e);
    }
    return rv == 0 ? write_manifest(o, job, e) : rv;
}

int outgoing_read(struct outgoing *ret, const struct job *job, const json_t *image,
                  enum outgoing_for what_for, struct err *e)
{
    const char *id = "";
    json_t *layers = NULL;
    struct digest config;
    struct outgoing o = {0};
    if (json_get_string(image, "id", &id, e) < 0 || json_get_array(image, "layers", &layers, e) < 0)
        return e->code;
    if (!digest_parse(id, &config))
        return err_set(e, ERR_INVALID, "the job has an image without id");
    if (!read_original(&o, job, image) &&
        make_manifest(&o, job, &config, layers, what_for, e) < 0) {
        outgoing_done(&o);
        return err_wrap(e, "image %.19s", id);
    }
    *ret = o;
    return 0;
}

void outgoing_done(struct outgoing *o)
{
    manifest_done(&o->parts);
    *o = (struct outgoing){0};
}
