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
    bool fits = blob_read(job, &o->manifest.digest, &text, &e) == 0 &&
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
int outgoing_describe_layer(const struct job *job, const struct digest *diff_id,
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

/* Changes an OCI media type to Docker's, if the image asks for those. */
static void choose_type(const json_t *image, struct descriptor *d)
{
    static const char *const types[][2] = {
        {MANIFEST_OCI_INDEX, "distribution.manifest.list.v2+json"},
        {MANIFEST_OCI_IMAGE, "distribution.manifest.v2+json"},
        {OCI_CONFIG, "container.image.v1+json"},
        {OCI_LAYER, "image.rootfs.diff.tar"},
        {OCI_LAYER "+gzip", "image.rootfs.diff.tar.gzip"},
        {OCI_LAYER "+zstd", "image.rootfs.diff.tar.zstd"}};
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (json_is_true(json_object_get(image, "has_docker_types")) &&
            strcmp(d->media_type, types[i][0]) == 0)
            snprintf(d->media_type, sizeof(d->media_type), "application/vnd.docker.%s",
                     types[i][1]);
}

json_t *outgoing_descriptor_json(const struct descriptor *d)
{
    return json_pack("{s:s, s:s, s:I}", "mediaType", d->media_type, "digest",
                     digest_text(&d->digest).s, "size", (json_int_t)d->size);
}

/* The document that `image` came with, the caller's; NULL if there is none. */
static json_t *original_json(const struct job *job, const json_t *image)
{
    CLEANUP(buf_done) struct buf text = {0};
    struct digest digest;
    struct err none;
    const char *name = json_string_value(json_object_get(image, "manifest"));
    if (name == NULL || !digest_parse(name, &digest) || blob_read(job, &digest, &text, &none) < 0)
        return NULL;
    return json_parse((const char *)text.data, text.len, NULL);
}

static void annotate(json_t *j, json_t *given, const json_t *original)
{
    json_t *annotations = given != NULL ? given : json_object_get(original, "annotations");
    if (json_object_size(annotations) > 0)
        json_object_set(j, "annotations", annotations);
}

/* Takes `content`, the document's keys other than its type and annotations. */
static int write_document(struct outgoing *o, const struct job *job, const json_t *image,
                          const char *type, json_t *content, struct err *e)
{
    snprintf(o->manifest.media_type, sizeof(o->manifest.media_type), "%s", type);
    choose_type(image, &o->manifest);
    CLEANUP(json_decrefp)
    json_t *j = json_pack("{s:i, s:s}", "schemaVersion", 2, "mediaType", o->manifest.media_type);
    CLEANUP(json_decrefp) json_t *original = original_json(job, image);
    json_object_update_new(j, content);
    annotate(j, json_object_get(image, "annotations"), original);
    CLEANUP(freep) char *text = json_dumps(j, JSON_COMPACT);
    o->manifest.size = (int64_t)strlen(text);
    return blob_write(job, text, strlen(text), &o->manifest.digest, e);
}

static int write_manifest(struct outgoing *o, const struct job *job, const json_t *image,
                          struct err *e)
{
    json_t *layers = json_array();
    for (size_t i = 0; i < o->parts.len; i++) {
        choose_type(image, &o->parts.entries[i]);
        json_array_append_new(layers, outgoing_descriptor_json(&o->parts.entries[i]));
    }
    choose_type(image, &o->parts.config);
    return write_document(o, job, image, MANIFEST_OCI_IMAGE,
                          json_pack("{s:o, s:o}", "config",
                                    outgoing_descriptor_json(&o->parts.config), "layers", layers),
                          e);
}

static int describe_parts(struct outgoing *o, const struct job *job, const struct digest *id,
                          const json_t *layers, enum outgoing_for what_for, struct err *e)
{
    struct buf text = {0};
    CLEANUP(image_config_freep) struct image_config *config = NULL;
    int rv = blob_read(job, id, &text, e);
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
        rv = outgoing_describe_layer(job, &config->diff_ids[i], &chain, what_for, layer, e);
    }
    return rv;
}

static int read_image(struct outgoing *ret, const struct job *job, const json_t *image,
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
        (describe_parts(&o, job, &config, layers, what_for, e) < 0 ||
         write_manifest(&o, job, image, e) < 0)) {
        outgoing_done(&o);
        return err_wrap(e, "image %.19s", id);
    }
    *ret = o;
    return 0;
}

static const json_t *entry_of(const json_t *index, const char *digest)
{
    const json_t *entries = json_object_get(index, "manifests");
    for (size_t i = 0; digest != NULL && i < json_array_size(entries); i++) {
        const char *its = json_string_value(json_object_get(json_array_get(entries, i), "digest"));
        if (its != NULL && strcmp(its, digest) == 0)
            return json_array_get(entries, i);
    }
    return NULL;
}

/* The index that the members came with, if it lists them as they go out. An archive may lack some
 * of its entries; a registry refuses that. */
static bool read_original_index(struct outgoing *o, const struct job *job, const json_t *image,
                                enum outgoing_for what_for)
{
    CLEANUP(buf_done) struct buf text = {0};
    CLEANUP(manifest_done) struct manifest index = {0};
    struct err e;
    const char *digest = json_string_value(json_object_get(image, "manifest"));
    if (digest == NULL || !digest_parse(digest, &o->manifest.digest) ||
        blob_read(job, &o->manifest.digest, &text, &e) < 0 ||
        manifest_parse(&index, NULL, text.data, text.len, &e) < 0 || index.kind != MANIFEST_INDEX)
        return false;
    o->manifest.size = (int64_t)text.len;
    memcpy(o->manifest.media_type, index.media_type, sizeof(o->manifest.media_type));
    CLEANUP(freep) bool *goes_out = xcalloc(index.len + 1, sizeof(*goes_out));
    for (size_t i = 0; i < o->members_len; i++) {
        bool is_listed = false;
        for (size_t k = 0; k < index.len; k++)
            if (digest_equal(&index.entries[k].digest, &o->members[i].manifest.digest))
                is_listed = goes_out[k] = true;
        if (!is_listed)
            return false;
    }
    return what_for == FOR_ARCHIVE || memchr(goes_out, false, index.len) == NULL;
}

static int write_index(struct outgoing *o, const struct job *job, const json_t *image,
                       struct err *e)
{
    CLEANUP(json_decrefp) json_t *original = original_json(job, image);
    json_t *entries = json_array();
    for (size_t i = 0; i < o->members_len; i++) {
        const json_t *member = json_array_get(json_object_get(image, "members"), i);
        json_t *entry = outgoing_descriptor_json(&o->members[i].manifest);
        annotate(entry, json_object_get(member, "descriptor_annotations"),
                 entry_of(original, json_string_value(json_object_get(member, "manifest"))));
        json_object_set(entry, "platform", json_object_get(member, "platform"));
        json_array_append_new(entries, entry);
    }
    return write_document(o, job, image, MANIFEST_OCI_INDEX,
                          json_pack("{s:o}", "manifests", entries), e);
}

int outgoing_read(struct outgoing *ret, const struct job *job, const json_t *image,
                  enum outgoing_for what_for, struct err *e)
{
    const json_t *members = json_object_get(image, "members");
    if (json_array_size(members) == 0)
        return read_image(ret, job, image, what_for, e);
    struct outgoing o = {.members_len = json_array_size(members)};
    o.members = xcalloc(o.members_len, sizeof(*o.members));
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < o.members_len; i++)
        rv = read_image(&o.members[i], job, json_array_get(members, i), what_for, e);
    if (rv == 0 && !read_original_index(&o, job, image, what_for))
        rv = write_index(&o, job, image, e);
    if (rv < 0)
        outgoing_done(&o);
    else
        *ret = o;
    return rv;
}

void outgoing_done(struct outgoing *o)
{
    for (size_t i = 0; i < o->members_len; i++)
        manifest_done(&o->members[i].parts);
    free(o->members);
    manifest_done(&o->parts);
    *o = (struct outgoing){0};
}
