/* view.c - images as the Docker API shows them: inspect, list, history. */
#include <string.h>

#include "agent/image/filter.h"
#include "agent/image/store.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"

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
    if (image_store_read_blob(s, image->id, &text, e) == 0)
        j = image_config_json(text.data, text.len, e);
    buf_done(&text);
    if (j == NULL)
        err_wrap(e, "image %.19s", image->id);
    return j;
}

json_t *image_inspect_json(struct image_store *s, const char *reference, struct err *e)
{
    const struct image *image = records_resolve(&s->records, reference, e);
    if (image == NULL)
        return NULL;
    CLEANUP(json_decrefp) json_t *document = read_document(s, image, e);
    if (document == NULL)
        return NULL;
    const struct image_config *c = image->config;
    const char *docker_version = "";
    (void)json_get_string(document, "docker_version", &docker_version, NULL); /* of old builders */
    const char *never = "0001-01-01T00:00:00Z";
    json_t *j = json_pack(
        "{s:s, s:o, s:o, s:s, s:s, s:s, s:s, s:s, s:o, s:s, s:s, s:I, s:o, s:{s:s, s:o}, "
        "s:{s:s}}",
        "Id", image->id, "RepoTags", familiar_names(image->tags, NULL), "RepoDigests",
        repo_digests(image, NULL), "Parent", "", "Comment", c->comment, "Created",
        c->created[0] != '\0' ? c->created : never, "DockerVersion", docker_version, "Author",
        c->author, "Config", run_config(document), "Architecture", c->architecture, "Os", c->os,
        "Size", (json_int_t)image->size, "GraphDriver", graph_driver(s, image), "RootFS", "Type",
        "layers", "Layers", diff_ids(image), "Metadata", "LastTagTime",
        image->tagged_ns != 0 ? time_rfc3339(image->tagged_ns).s : never);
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

static json_t *summary(const struct image *image, const struct image_filter *f)
{
    return json_pack("{s:i, s:I, s:s, s:o, s:s, s:o, s:o, s:i, s:I}", "Containers", -1, "Created",
                     (json_int_t)(image->config->created_ns / 1000000000), "Id", image->id,
                     "Labels", labels_json(image->config), "ParentId", "", "RepoDigests",
                     repo_digests(image, f), "RepoTags", familiar_names(image->tags, f),
                     "SharedSize", -1, "Size", (json_int_t)image->size);
}

static int newest_first(const void *a, const void *b)
{
    const struct image *x = *(struct image *const *)a, *y = *(struct image *const *)b;
    if (x->config->created_ns != y->config->created_ns)
        return x->config->created_ns < y->config->created_ns ? 1 : -1;
    return strcmp(x->id, y->id);
}

json_t *image_list_json(struct image_store *s, const char *filters, struct err *e)
{
    struct image_filter f;
    if (image_filter_parse(&f, filters, false, &s->records, loop_wall_ns(s->loop), e) < 0)
        return NULL;
    size_t n = 0;
    struct image **found = xcalloc(s->records.len + 1, sizeof(struct image *));
    for (size_t i = 0; i < s->records.len; i++)
        if (!s->records.images[i]->hidden && image_filter_accepts(&f, s->records.images[i]))
            found[n++] = s->records.images[i];
    qsort(found, n, sizeof(struct image *), newest_first);
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++)
        json_array_append_new(list, summary(found[i], &f));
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

json_t *image_history_json(struct image_store *s, const char *reference, struct err *e)
{
    const struct image *image = records_resolve(&s->records, reference, e);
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
        if (strv_len(image->tags) > 0)
            json_object_set_new(top, "Tags", familiar_names(image->tags, NULL));
    }
    return out;
}
