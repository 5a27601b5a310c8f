/* records.c - see records.h. */
#include "agent/image/records.h"

#include <string.h>

#include "common/json.h"
#include "common/log.h"
#include "common/mem.h"
#include "proto/node/image_key.h"

#define RECORDS_VERSION 1

/* ---- lists of names ---- */

static bool names_have(char *const *v, const char *name)
{
    for (; v != NULL && *v != NULL; v++)
        if (strcmp(*v, name) == 0)
            return true;
    return false;
}

static void names_add(char ***v, const char *name)
{
    size_t n = strv_len(*v);
    *v = xreallocarray(*v, n + 2, sizeof(**v));
    (*v)[n] = xstrdup(name);
    (*v)[n + 1] = NULL;
}

static bool names_remove(char **v, const char *name)
{
    for (; v != NULL && *v != NULL; v++) {
        if (strcmp(*v, name) != 0)
            continue;
        free(*v);
        for (; *v != NULL; v++)
            v[0] = v[1];
        return true;
    }
    return false;
}

/* ---- the set ---- */

void records_done(struct records *r)
{
    for (size_t i = 0; i < r->len; i++)
        image_free(r->images[i]);
    free(r->images);
    json_decref(r->damaged);
    *r = (struct records){0};
}

struct image *records_by_id(const struct records *r, const char *id)
{
    for (size_t i = 0; i < r->len; i++)
        if (strcmp(r->images[i]->id, id) == 0)
            return r->images[i];
    return NULL;
}

struct image *records_by_tag(const struct records *r, const char *tagged)
{
    for (size_t i = 0; i < r->len; i++)
        if (names_have(r->images[i]->tags, tagged))
            return r->images[i];
    return NULL;
}

struct image *records_by_digest(const struct records *r, const char *name_at_digest)
{
    for (size_t i = 0; i < r->len; i++)
        if (names_have(r->images[i]->digests, name_at_digest))
            return r->images[i];
    return NULL;
}

/* True if `text` could be the beginning of an id; *ret_hex is its digits. */
static bool is_id_prefix(const char *text, const char **ret_hex)
{
    const char *hex = strncmp(text, "sha256:", 7) == 0 ? text + 7 : text;
    size_t n = strspn(hex, "0123456789abcdef");
    *ret_hex = hex;
    return n > 0 && n <= DIGEST_HEX_CHARS && hex[n] == '\0';
}

static struct image *by_prefix(const struct records *r, const char *hex, size_t *ret_matches)
{
    struct image *found = NULL;
    *ret_matches = 0;
    for (size_t i = 0; i < r->len; i++) {
        struct image *image = r->images[i];
        if (!image->hidden && strncmp(image->id + 7, hex, strlen(hex)) == 0) {
            found = image;
            (*ret_matches)++;
        }
    }
    return found;
}

static struct image *by_name(const struct records *r, const struct reference *ref)
{
    CLEANUP(freep) char *name = reference_name(ref);
    if (ref->digest != NULL) {
        CLEANUP(freep) char *at = xasprintf("%s@%s", name, ref->digest);
        struct image *image = records_by_digest(r, at);
        if (image == NULL) /* an image that is in no registry is pinned by its id */
            image = records_by_id(r, ref->digest);
        return image != NULL && !image->hidden ? image : NULL;
    }
    CLEANUP(freep) char *tagged = reference_tagged(ref);
    return records_by_tag(r, tagged);
}

struct image *records_resolve(const struct records *r, const char *text, struct err *e)
{
    const char *hex = NULL;
    size_t matches = 0;
    bool may_be_id = is_id_prefix(text, &hex);
    if (may_be_id && strlen(hex) == DIGEST_HEX_CHARS) {
        struct image *image = by_prefix(r, hex, &matches);
        if (image == NULL)
            err_set(e, ERR_NOT_FOUND, "No such image: %s", text);
        return image;
    }
    struct reference ref;
    struct err bad;
    CLEANUP(freep) char *shown = NULL;
    if (reference_parse(&ref, text, &bad) == 0) {
        reference_default_tag(&ref);
        struct image *image = by_name(r, &ref);
        shown = reference_familiar(&ref);
        reference_done(&ref);
        if (image != NULL)
            return image;
    } else if (!may_be_id) {
        err_set(e, bad.code, "%s", bad.msg);
        return NULL;
    }
    struct image *image = may_be_id ? by_prefix(r, hex, &matches) : NULL;
    if (matches == 1)
        return image;
    if (matches > 1)
        err_set(e, ERR_INVALID, "image %s is ambiguous (%zu matches found)", text, matches);
    else
        err_set(e, ERR_NOT_FOUND, "No such image: %s", shown != NULL ? shown : text);
    return NULL;
}

static const char *id_of(const json_t *record)
{
    const char *id = json_string_value(json_get(record, "id"));
    return id != NULL ? id : "";
}

/* Whole again: it has been pulled or built anew. */
static void forget_damaged(struct records *r, const char *id)
{
    for (size_t i = json_array_size(r->damaged); i-- > 0;)
        if (strcmp(id_of(json_array_get(r->damaged, i)), id) == 0)
            json_array_remove(r->damaged, i);
}

struct image *records_add(struct records *r, struct image *image)
{
    struct image *known = records_by_id(r, image->id);
    if (known != NULL) {
        known->hidden = false;
        if (known->manifest[0] == '\0' && image->manifest[0] != '\0') {
            free(known->manifest);
            free(known->manifest_type);
            known->manifest = STEAL(image->manifest);
            known->manifest_type = STEAL(image->manifest_type);
        }
        image_free(image);
        return known;
    }
    forget_damaged(r, image->id);
    if (r->len == r->cap) {
        r->cap = r->cap == 0 ? 16 : r->cap * 2;
        r->images = xreallocarray(r->images, r->cap, sizeof(*r->images));
    }
    r->images[r->len++] = image;
    return image;
}

void records_remove(struct records *r, struct image *image)
{
    for (size_t i = 0; i < r->len; i++) {
        if (r->images[i] != image)
            continue;
        memmove(&r->images[i], &r->images[i + 1], (r->len - i - 1) * sizeof(*r->images));
        r->len--;
        image_free(image);
        return;
    }
}

bool records_tag(struct records *r, struct image *image, const char *tagged, int64_t now_ns)
{
    struct image *had = records_by_tag(r, tagged);
    image->is_copy = false;
    image->tagged_ns = now_ns; /* the swarm deploys what got the tag last, on whichever node */
    if (had == image)
        return false;
    for (; had != NULL; had = records_by_tag(r, tagged)) /* records on disk may have it twice */
        names_remove(had->tags, tagged);
    names_add(&image->tags, tagged);
    return true;
}

bool records_add_digest(struct image *image, const char *name_at_digest)
{
    if (names_have(image->digests, name_at_digest))
        return false;
    names_remove(image->former_digests, name_at_digest);
    names_add(&image->digests, name_at_digest);
    return true;
}

bool records_untag(struct image *image, const char *name)
{
    if (!names_remove(image->digests, name))
        return names_remove(image->tags, name);
    if (strv_len(image->former_digests) >= NODE_IMAGE_NAMES_MAX)
        names_remove(image->former_digests, image->former_digests[0]);
    names_add(&image->former_digests, name);
    return true;
}

void records_add_swarm_tag(struct image *image, const char *tagged, int64_t tagged_ns)
{
    if (image->swarm_tags_len == IMAGE_SWARM_TAGS_MAX)
        return;
    image->swarm_tags =
        xreallocarray(image->swarm_tags, image->swarm_tags_len + 1, sizeof(*image->swarm_tags));
    image->swarm_tags[image->swarm_tags_len++] =
        (struct image_swarm_tag){xstrdup(tagged), tagged_ns};
}

void records_clear_swarm_tags(struct image *image)
{
    while (image->swarm_tags_len > 0)
        free(image->swarm_tags[--image->swarm_tags_len].name);
    free(STEAL(image->swarm_tags));
}

bool records_same_repository(const char *a, const char *b)
{
    size_t n = reference_name_chars(a);
    return n == reference_name_chars(b) && strncmp(a, b, n) == 0;
}

bool records_share_layer(const struct records *r, const struct image *image,
                         const struct digest *chain)
{
    for (size_t i = 0; i < r->len; i++) {
        const struct image *other = r->images[i];
        for (size_t k = 0; other != image && !other->hidden && k < other->layers_len; k++)
            if (digest_equal(&other->layers[k].chain, chain))
                return true;
    }
    return false;
}

void records_repack(struct records *r, const struct digest *chain, const struct digest *blob,
                    int64_t blob_size)
{
    for (size_t i = 0; i < r->len; i++) {
        for (size_t k = 0; k < r->images[i]->layers_len; k++) {
            struct image_layer *l = &r->images[i]->layers[k];
            if (!digest_equal(&l->chain, chain))
                continue;
            l->blob = *blob;
            l->blob_size = blob_size;
        }
    }
}

/* ---- their text ---- */

json_t *image_layer_json(const struct image_layer *l)
{
    return json_pack("{s:s, s:s, s:s, s:I, s:I, s:b}", "chain", digest_text(&l->chain).s, "diff_id",
                     digest_text(&l->diff_id).s, "blob", digest_text(&l->blob).s, "blob_size",
                     (json_int_t)l->blob_size, "size", (json_int_t)l->size, "opaque_root",
                     l->opaque_root);
}

/* NULL if the swarm has nothing to do with the image. */
static json_t *swarm_json(const struct image *image)
{
    if (!image->is_copy && !image->is_kept && image->swarm_tags_len == 0)
        return NULL;
    json_t *tags = json_array();
    for (size_t i = 0; i < image->swarm_tags_len; i++)
        json_array_append_new(tags,
                              json_pack("{s:s, s:I}", "name", image->swarm_tags[i].name,
                                        "tagged_ns", (json_int_t)image->swarm_tags[i].tagged_ns));
    return json_pack("{s:b, s:b, s:o}", "copy", image->is_copy, "kept", image->is_kept, "tags",
                     tags);
}

json_t *records_json(const struct records *r)
{
    json_t *images = json_array();
    for (size_t i = 0; i < r->len; i++) {
        const struct image *image = r->images[i];
        json_t *layers = json_array();
        for (size_t k = 0; k < image->layers_len; k++)
            json_array_append_new(layers, image_layer_json(&image->layers[k]));
        json_t *former =
            strv_len(image->former_digests) > 0 ? json_strings(image->former_digests) : NULL;
        json_array_append_new(
            images,
            json_pack("{s:s, s:s, s:s, s:I, s:b, s:o, s:o, s:o, s:o*, s:o*}", "id", image->id,
                      "manifest", image->manifest, "manifest_type", image->manifest_type,
                      "tagged_ns", (json_int_t)image->tagged_ns, "hidden", image->hidden, "tags",
                      json_strings(image->tags), "digests", json_strings(image->digests), "layers",
                      layers, "swarm", swarm_json(image), "former_digests", former));
    }
    size_t k;
    json_t *damaged;
    json_array_foreach(r->damaged, k, damaged) {
        json_array_append(images, damaged);
    }
    return json_pack("{s:i, s:o}", "version", RECORDS_VERSION, "images", images);
}

static void each_digest(const json_t *j, void (*each)(void *arg, const char *digest), void *arg)
{
    size_t i;
    const char *key, *text = json_string_value(j),
                     *at = text != NULL ? strstr(text, "sha256:") : NULL;
    json_t *member;
    if (at != NULL)
        each(arg, at);
    json_array_foreach(j, i, member) {
        each_digest(member, each, arg);
    }
    json_object_foreach((json_t *)j, key, member) {
        each_digest(member, each, arg);
    }
}

void records_damaged_digests(const struct records *r, void (*each)(void *arg, const char *digest),
                             void *arg)
{
    each_digest(r->damaged, each, arg);
}

static int read_digest(const json_t *j, const char *key, struct digest *ret, struct err *e)
{
    const char *s = "";
    if (json_get_string(j, key, &s, e) < 0)
        return ERR_INVALID;
    return digest_parse(s, ret) ? 0 : err_set(e, ERR_INVALID, "%s is not a valid digest", key);
}

int image_layer_from_json(struct image_layer *l, const json_t *j, struct err *e)
{
    if (read_digest(j, "chain", &l->chain, e) < 0 ||
        read_digest(j, "diff_id", &l->diff_id, e) < 0 || read_digest(j, "blob", &l->blob, e) < 0 ||
        json_get_int64(j, "blob_size", &l->blob_size, e) < 0 ||
        json_get_int64(j, "size", &l->size, e) < 0 ||
        json_get_bool(j, "opaque_root", &l->opaque_root, e) < 0)
        return ERR_INVALID;
    return 0;
}

static int read_layers(struct image *image, const json_t *j, struct err *e)
{
    json_t *layers;
    if (json_get_array(j, "layers", &layers, e) < 0)
        return ERR_INVALID;
    image->layers_len = json_array_size(layers);
    image->layers = xcalloc(image->layers_len + 1, sizeof(*image->layers));
    for (size_t i = 0; i < image->layers_len; i++) {
        if (image_layer_from_json(&image->layers[i], json_array_get(layers, i), e) < 0)
            return err_wrap(e, "layer %zu", i);
        image->size += image->layers[i].size;
    }
    return 0;
}

static void read_swarm(struct image *image, const json_t *j)
{
    size_t i;
    json_t *tag;
    image->is_copy = json_is_true(json_object_get(j, "copy"));
    image->is_kept = json_is_true(json_object_get(j, "kept"));
    json_array_foreach(json_object_get(j, "tags"), i, tag) {
        const char *name = json_string_value(json_object_get(tag, "name"));
        if (name != NULL)
            records_add_swarm_tag(image, name,
                                  json_integer_value(json_object_get(tag, "tagged_ns")));
    }
}

int image_from_json(struct image **ret, const json_t *j, records_config_fn load_config, void *arg,
                    struct err *e)
{
    const char *id = "", *manifest = "", *type = "";
    struct digest check;
    struct image *image = xcalloc(1, sizeof(*image));
    int rv = 0;
    if (json_get_string(j, "id", &id, e) < 0 || json_get_string(j, "manifest", &manifest, e) < 0 ||
        json_get_string(j, "manifest_type", &type, e) < 0 ||
        json_get_int64(j, "tagged_ns", &image->tagged_ns, e) < 0 ||
        json_get_bool(j, "hidden", &image->hidden, e) < 0 ||
        json_get_strings(j, "tags", &image->tags, e) < 0 ||
        json_get_strings(j, "digests", &image->digests, e) < 0 ||
        json_get_strings(j, "former_digests", &image->former_digests, e) < 0 ||
        read_layers(image, j, e) < 0)
        rv = ERR_INVALID;
    else if (!digest_parse(id, &check))
        rv = err_set(e, ERR_INVALID, "id is not a valid digest");
    image->id = xstrdup(id);
    image->manifest = xstrdup(manifest);
    image->manifest_type = xstrdup(type);
    if (rv == 0)
        rv = load_config(arg, id, &image->config, e);
    if (rv == 0 && image->config->layers_len != image->layers_len)
        rv = err_set(e, ERR_CORRUPT, "config and record differ in their number of layers");
    if (rv < 0)
        image_free(image);
    else
        *ret = image;
    return rv;
}

int records_parse(struct records *ret, const json_t *j, records_config_fn load_config, void *arg,
                  struct err *e)
{
    int64_t version = 0;
    json_t *images;
    *ret = (struct records){0};
    if (json_get_int64(j, "version", &version, e) < 0 ||
        json_get_array(j, "images", &images, e) < 0)
        return ERR_INVALID;
    if (version != RECORDS_VERSION)
        return err_set(e, ERR_CORRUPT, "unknown version %lld", (long long)version);
    for (size_t i = 0; i < json_array_size(images); i++) {
        struct image *image;
        struct err why = {0};
        json_t *record = json_array_get(images, i);
        if (image_from_json(&image, record, load_config, arg, &why) == 0) {
            read_swarm(image, json_object_get(record, "swarm"));
            records_add(ret, image);
            continue;
        }
        log_error("image %.19s: %s -> unusable; pull it again", id_of(record), why.msg);
        if (ret->damaged == NULL)
            ret->damaged = json_array();
        json_array_append(ret->damaged, record);
    }
    return 0;
}

void image_free(struct image *image)
{
    if (image == NULL)
        return;
    free(image->id);
    free(image->manifest);
    free(image->manifest_type);
    free(image->layers);
    strv_free(image->tags);
    strv_free(image->digests);
    strv_free(image->former_digests);
    records_clear_swarm_tags(image);
    image_config_free(image->config);
    free(image);
}
