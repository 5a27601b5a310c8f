/* view.c - images as the Docker API shows them: inspect, list, history. */
#include <string.h>
#include <sys/stat.h>

#include "agent/image/choice.h"
#include "agent/image/filter.h"
#include "agent/image/store.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/json_record.h"
#include "common/mem.h"
#include "common/reason.h"

/* `f` NULL: all of them. */
static json_t *familiar_names(char *const *names, const struct image_filter *f)
{
    json_t *a = json_array();
    for (; names != NULL && *names != NULL; names++) {
        if (f != NULL && !image_filter_shows(f, *names))
            continue;
        CLEANUP(freep) char *familiar = reference_shorten(*names);
        json_array_append_new(a, json_string(familiar));
    }
    return a;
}

/* An image that has only swarm tags is shown as if it had been pulled by the digest that pins it.
 */
static json_t *repo_digests(const struct image *image, const struct image_filter *f)
{
    if (strv_len(image->tags) + strv_len(image->digests) > 0 || image->swarm_tags_len == 0)
        return familiar_names(image->digests, f);
    const char *tag = image->swarm_tags[0].name;
    CLEANUP(freep)
    char *pinned = xasprintf("%.*s@%s", (int)reference_name_chars(tag), tag, image->id);
    return familiar_names((char *[]){pinned, NULL}, f);
}

static json_t *graph_driver(const struct image_store *s, const struct image *image)
{
    char **dirs = image_layer_dirs(s, image);
    json_t *data = json_object();
    if (dirs[0] != NULL) {
        struct buf lower = {0};
        for (char **d = dirs + 1; *d != NULL; d++)
            buf_addf(&lower, "%s%s", lower.len > 0 ? ":" : "", *d);
        if (lower.len > 0)
            json_object_set_new(data, "LowerDir", json_string(buf_str(&lower)));
        json_object_set_new(data, "UpperDir", json_string(dirs[0]));
        buf_done(&lower);
    }
    strv_free(dirs);
    return json_pack("{s:o, s:s}", "Data", data, "Name", "overlay2");
}

/* What Docker's engine shows in "Config" whether or not the image says it. */
static json_t *run_config(const json_t *document)
{
    json_t *given = json_get(document, "config");
    json_t *c =
        json_pack("{s:s, s:s, s:s, s:b, s:b, s:b, s:b, s:b, s:b, s:n, s:n, s:s, s:n, s:s, "
                  "s:n, s:n, s:n}",
                  "Hostname", "", "Domainname", "", "User", "", "AttachStdin", 0, "AttachStdout", 0,
                  "AttachStderr", 0, "Tty", 0, "OpenStdin", 0, "StdinOnce", 0, "Env", "Cmd",
                  "Image", "", "Volumes", "WorkingDir", "", "Entrypoint", "OnBuild", "Labels");
    if (given != NULL)
        json_object_update(c, given);
    return c;
}

static json_t *diff_ids(const struct image *image)
{
    json_t *a = json_array();
    for (size_t i = 0; i < image->layers_len; i++)
        json_array_append_new(a, json_string(digest_text(&image->layers[i].diff_id).s));
    return a;
}

static json_t *read_document(const struct image_store *s, const struct image *image, struct err *e)
{
    struct buf text = {0};
    json_t *j = NULL;
    if (image_store_read_blob(s, image->id, IMAGE_CONFIG_BYTES_MAX, &text, e) == 0)
        j = image_config_json(text.data, text.len, e);
    buf_done(&text);
    if (j == NULL)
        err_wrap(e, "image %.19s", image->id);
    return j;
}

/* Of a document among the blobs. */
static json_t *descriptor_json(const struct image_store *s, const char *type, const char *digest)
{
    struct stat st = {0};
    CLEANUP(freep) char *path = xasprintf("%s/blobs/sha256/%s", s->root, digest + 7);
    (void)stat(path, &st); /* a lost one has the size 0 */
    return json_pack("{s:s, s:s, s:I}", "mediaType", type, "digest", digest, "size",
                     (json_int_t)st.st_size);
}

/* The image to show for a reference. `ret_named` has the names to show: it, or its index. */
static const struct image *choose(const struct image_store *s, const char *reference,
                                  const struct platforms *platforms, const struct image **ret_named,
                                  struct err *e)
{
    CLEANUP(choice_done) struct choice c = {0};
    if (choice_init_visible(&c, &s->records, reference, platforms, e) < 0)
        return NULL;
    bool is_asked = platforms != NULL && platforms->len > 0;
    const struct candidate *best = choice_best(&c, is_asked ? &platforms->v[0] : NULL);
    if (best == NULL) {
        err_because(e, ERR_NOT_FOUND, REASON_NO_SUCH_IMAGE,
                    "No such image: %.200s has no platform on this node", reference);
        return NULL;
    }
    *ret_named = c.index != NULL ? c.index : best->image;
    return best->image;
}

json_t *image_inspect_json(struct image_store *s, const char *reference,
                           const struct platforms *platforms, struct err *e)
{
    const struct image *named = NULL;
    const struct image *image = choose(s, reference, platforms, &named, e);
    if (image == NULL)
        return NULL;
    CLEANUP(json_decrefp) json_t *document = read_document(s, image, e);
    if (document == NULL)
        return NULL;
    const struct image_config *c = image->config;
    const char *docker_version = "";
    (void)json_get_string(document, "docker_version", &docker_version, NULL); /* of old builders */
    const struct image *shown = platforms != NULL && platforms->len > 0 ? image : named;
    const char *never = "0001-01-01T00:00:00Z";
    json_t *j = json_pack(
        "{s:s, s:o, s:o, s:s, s:s, s:s, s:s, s:s, s:o, s:s, s:s, s:I, s:o, s:{s:s, s:o}, "
        "s:{s:s}}",
        "Id", shown->id, "RepoTags", familiar_names(named->tags, NULL), "RepoDigests",
        repo_digests(named, NULL), "Parent", "", "Comment", c->comment, "Created",
        c->created[0] != '\0' ? c->created : never, "DockerVersion", docker_version, "Author",
        c->author, "Config", run_config(document), "Architecture", c->architecture, "Os", c->os,
        "Size", (json_int_t)image->size, "GraphDriver", graph_driver(s, image), "RootFS", "Type",
        "layers", "Layers", diff_ids(image), "Metadata", "LastTagTime",
        named->tagged_ns != 0 ? time_rfc3339(named->tagged_ns).s : never);
    if (shown->is_index)
        json_object_set_new(j, "Descriptor", descriptor_json(s, shown->manifest_type, shown->id));
    if (c->variant[0] != '\0')
        json_object_set_new(j, "Variant", json_string(c->variant));
    return j;
}

static json_t *labels_json(const struct image_config *c)
{
    if (c->labels == NULL)
        return json_null();
    json_t *j = json_object();
    for (char **l = c->labels; *l != NULL; l++) {
        const char *eq = strchr(*l, '=');
        CLEANUP(freep) char *key = xstrndup(*l, (size_t)(eq - *l));
        json_object_set_new(j, key, json_string(eq + 1));
    }
    return j;
}

/* Is a tag of the image listed with it? Else it is with the image of a platform that suits better.
 */
static bool lists_tag(const struct records *r, const struct image *image, const char *tag)
{
    const struct platform host = platform_host();
    const struct platform own = image_platform(image);
    return platform_equal(&own, &host) || choice_record(r, tag, NULL) == image;
}

static bool is_listed(const struct records *r, const struct image *image)
{
    for (char **tag = image->tags; tag != NULL && *tag != NULL; tag++)
        if (lists_tag(r, image, *tag))
            return true;
    return !image->hidden && strv_len(image->tags) == 0 && records_index_of(r, image, 0) == NULL;
}

/* All platforms that the list's element for `record` stands for. */
static struct choice listed_with(const struct records *r, struct image *record)
{
    struct choice c = {0};
    choice_add(&c, r, record);
    for (char **tag = record->tags; tag != NULL && *tag != NULL; tag++)
        if (lists_tag(r, record, *tag))
            choice_add_named(&c, r, *tag);
    return c;
}

void image_each_listed(struct image_store *s, const char *id,
                       void (*each)(void *arg, const struct image *image), void *arg)
{
    struct image *record = id != NULL ? records_by_id(&s->records, id) : NULL;
    if (record == NULL)
        return;
    CLEANUP(choice_done) struct choice c = listed_with(&s->records, record);
    for (size_t i = 0; i < c.len; i++)
        if (!choice_has(&(struct choice){.v = c.v, .len = i}, c.v[i].image))
            each(arg, c.v[i].image);
}

/* Takes `descriptor`. `image` NULL: the platform is not here. */
static json_t *manifest_summary(json_t *descriptor, const struct platform *platform,
                                const struct image *image)
{
    json_int_t packed = 0;
    json_int_t unpacked = image != NULL ? image->size : 0;
    for (size_t i = 0; image != NULL && i < image->layers_len; i++)
        packed += image->layers[i].blob_size;
    json_object_set_new(descriptor, "platform", platform_json(platform));
    return json_pack("{s:O, s:o, s:b, s:{s:I, s:I}, s:s, s:{s:o, s:{s:I}, s:[]}}", "ID",
                     json_object_get(descriptor, "digest"), "Descriptor", descriptor, "Available",
                     image != NULL, "Size", "Content", packed, "Total", packed + unpacked, "Kind",
                     "image", "ImageData", "Platform", platform_json(platform), "Size", "Unpacked",
                     unpacked, "Containers");
}

static json_t *entry_descriptor(const struct image_member *entry, const struct image *image)
{
    bool has_type = image != NULL && image->manifest_type[0] != '\0';
    return json_pack("{s:s, s:s, s:I}", "mediaType",
                     has_type ? image->manifest_type : MANIFEST_OCI_IMAGE, "digest",
                     digest_text(&entry->manifest).s, "size", (json_int_t)entry->manifest_size);
}

/* An image that has never had a manifest is described by its config. */
static json_t *candidate_descriptor(const struct image_store *s, const struct candidate *c)
{
    if (c->entry != NULL)
        return entry_descriptor(c->entry, c->image);
    if (c->image->manifest[0] != '\0')
        return descriptor_json(s, c->image->manifest_type, c->image->manifest);
    return descriptor_json(s, "application/vnd.oci.image.config.v1+json", c->image->id);
}

json_t *image_manifests_json(struct image_store *s, const char *id, json_t *containers_by_image)
{
    json_t *list = json_array();
    struct image *record = id != NULL ? records_by_id(&s->records, id) : NULL;
    if (record == NULL)
        return list;
    CLEANUP(choice_done) struct choice c = listed_with(&s->records, record);
    for (size_t i = 0; i < c.len; i++) {
        json_t *m =
            manifest_summary(candidate_descriptor(s, &c.v[i]), &c.v[i].platform, c.v[i].image);
        json_array_extend(json_object_get(json_object_get(m, "ImageData"), "Containers"),
                          json_object_get(containers_by_image, c.v[i].image->id));
        json_array_append_new(list, m);
    }
    for (size_t i = 0; i < record->members_len; i++) {
        const struct image_member *entry = &record->members[i];
        bool is_here = false;
        for (size_t k = 0; k < c.len; k++)
            is_here |= platform_equal(&c.v[k].platform, &entry->platform);
        if (!is_here)
            json_array_append_new(
                list, manifest_summary(entry_descriptor(entry, NULL), &entry->platform, NULL));
    }
    return list;
}

static void add_size(void *arg, const struct image *image)
{
    *(json_int_t *)arg += image->size;
}

/* An element of the list. */
struct row {
    const struct image *image;
    const struct image_config *config;
};

static json_t *summary(struct image_store *s, const struct row *row, const struct image_filter *f)
{
    const struct image *image = row->image;
    json_int_t size = 0;
    char **tags = NULL;
    image_each_listed(s, image->id, add_size, &size);
    for (char **tag = image->tags; tag != NULL && *tag != NULL; tag++)
        if (lists_tag(&s->records, image, *tag))
            record_add_string(&tags, *tag);
    json_t *j =
        json_pack("{s:i, s:I, s:s, s:o, s:s, s:o, s:o, s:i, s:I}", "Containers", -1, "Created",
                  (json_int_t)(row->config->created_ns / 1000000000), "Id", image->id, "Labels",
                  labels_json(row->config), "ParentId", "", "RepoDigests", repo_digests(image, f),
                  "RepoTags", familiar_names(tags, f), "SharedSize", -1, "Size", size);
    strv_free(tags);
    if (image->is_index)
        json_object_set_new(j, "Descriptor", descriptor_json(s, image->manifest_type, image->id));
    return j;
}

static int newest_first(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    if (x->config->created_ns != y->config->created_ns)
        return x->config->created_ns < y->config->created_ns ? 1 : -1;
    return strcmp(x->image->id, y->image->id);
}

json_t *image_list_json(struct image_store *s, const char *filters, struct err *e)
{
    struct image_filter f;
    if (image_filter_parse(&f, filters, false, &s->records, loop_wall_ns(s->loop), e) < 0)
        return NULL;
    size_t n = 0;
    struct row *found = xcalloc(s->records.len + 1, sizeof(*found));
    for (size_t i = 0; i < s->records.len; i++) {
        const struct image *image = s->records.images[i];
        if (image_filter_accepts(&f, image) && is_listed(&s->records, image))
            found[n++] = (struct row){image, choice_shown(&s->records, image)->config};
    }
    qsort(found, n, sizeof(*found), newest_first);
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++)
        json_array_append_new(list, summary(s, &found[i], &f));
    free(found);
    image_filter_done(&f);
    return list;
}

/* One step of the build; steps that changed files own a layer each, in order. */
static json_t *history_step(const json_t *step, int64_t size)
{
    const char *created = "", *by = "", *comment = "";
    int64_t ns = 0;
    (void)json_get_string(step, "created", &created, NULL); /* what is odd is not shown */
    (void)json_get_string(step, "created_by", &by, NULL);
    (void)json_get_string(step, "comment", &comment, NULL);
    (void)time_parse_rfc3339(created, &ns);
    return json_pack("{s:s, s:I, s:s, s:s, s:I, s:n}", "Comment", comment, "Created",
                     (json_int_t)(ns / 1000000000), "CreatedBy", by, "Id", "<missing>", "Size",
                     (json_int_t)size, "Tags");
}

json_t *image_history_json(struct image_store *s, const char *reference,
                           const struct platforms *platforms, struct err *e)
{
    const struct image *named = NULL;
    const struct image *image = choose(s, reference, platforms, &named, e);
    if (image == NULL)
        return NULL;
    CLEANUP(json_decrefp) json_t *document = read_document(s, image, e);
    if (document == NULL)
        return NULL;
    json_t *history = json_get(document, "history");
    json_t *out = json_array();
    size_t layer = 0;
    for (size_t i = 0; i < json_array_size(history); i++) {
        const json_t *step = json_array_get(history, i);
        bool empty = false;
        (void)json_get_bool(step, "empty_layer", &empty, NULL);
        int64_t size = !empty && layer < image->layers_len ? image->layers[layer++].size : 0;
        json_array_insert_new(out, 0, history_step(step, size));
    }
    if (json_array_size(history) == 0) { /* an image that tells nothing has still its layers */
        for (; layer < image->layers_len; layer++)
            json_array_insert_new(out, 0, history_step(NULL, image->layers[layer].size));
    }
    json_t *top = json_array_get(out, 0);
    if (top != NULL) {
        json_object_set_new(top, "Id", json_string(image->id));
        if (strv_len(named->tags) > 0)
            json_object_set_new(top, "Tags", familiar_names(named->tags, NULL));
    }
    return out;
}
