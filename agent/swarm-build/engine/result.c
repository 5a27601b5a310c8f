/* result.c - from the last stage's layers to an image in the store, and in a registry. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "agent/image/records.h"
#include "agent/swarm-build/engine/state.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/work.h"

/* True: the build's operation is over, and went well. */
static bool has_succeeded(struct build *b)
{
    if (!b->op.is_busy && b->op.error.code != 0)
        build_fail(b, &b->export_progress, &b->op.error);
    return !b->op.is_busy && b->op.error.code == 0;
}

static void add_layers(BuildImage *image, const struct snapshot *top)
{
    if (top == NULL)
        return;
    add_layers(image, top->parent);
    protocol_add_layer(image, &top->layer, NULL);
}

BuildImage *result_image(const struct build *b)
{
    BuildImage *image = protocol_new(&build_image__descriptor);
    field_set(&image->id, b->id_text.s);
    add_layers(image, b->top);
    return image;
}

/* ---- squashing: a copy of all files is committed onto nothing ---- */

bool result_squash(struct build *b)
{
    if (!b->options.squash || b->top == NULL)
        return true;
    if (!has_succeeded(b) || (b->round < 2 && !operation_enter(&b->op)))
        return false;
    if (b->round == 0) {
        FilesSource *all = files_source(snapshot_dirs(b->top), "/");
        operation_request(&b->op, files_request(FILES_OPERATION__EXPORT, all), operation_on_files);
    } else if (b->round == 1) {
        FilesRequest *r = files_request(FILES_OPERATION__COMMIT, NULL);
        field_set(&r->dir, b->op.path);
        operation_request(&b->op, r, operation_on_layer);
    } else {
        snapshot_unref(b->top);
        b->top = STEAL(b->op.snapshot);
    }
    return b->round++ == 2;
}

static void squash_config(const struct build *b, json_t *config)
{
    json_t *history = json_deep_copy(json_object_get(config, "history")), *entry;
    size_t i;
    history = history != NULL ? history : json_array();
    json_array_foreach(history, i, entry)
        json_object_set_new(entry, "empty_layer", json_true());
    if (b->top != NULL)
        json_array_append_new(history,
                              json_pack("{s:O* s:s}", "created", json_object_get(config, "created"),
                                        "comment", "all layers squashed"));
    json_object_set_new(config, "history", history);
    json_t *diff_ids = json_array();
    for (const struct snapshot *s = b->top; s != NULL; s = s->parent)
        json_array_insert_new(diff_ids, 0, json_string(digest_text(&s->layer.diff_id).s));
    json_object_set_new(config, "rootfs",
                        json_pack("{s:s s:o}", "type", "layers", "diff_ids", diff_ids));
}

/* ---- storing ---- */

/* A build that has failed comes here too, for its cache. */
bool result_store(struct build *b)
{
    struct engine *en = b->engine;
    struct err e;
    if (!b->export_progress.is_open && !build_has_failed(b) && !b->options.skips_image)
        step_report_begin(b, &b->export_progress, BUILD_STEP_INTERNAL,
                          xstrdup("exporting to image"));
    if (b->cache_version == 0)
        b->cache_version = en->cache->version;
    bool is_saved = cache_flush(en->cache, b->cache_version);
    int rv = snapshots_publish(en->snapshots, b->top, b->workspace, &e);
    if (rv < 0)
        build_fail(b, &b->export_progress, &e);
    return rv != 0 && is_saved;
}

/* ---- recording ---- */

static const struct base *unchanged_base(const struct build *b)
{
    struct plan_origin origin = {.kind = PLAN_STAGE, .index = b->n_stages - 1};
    while (origin.kind == PLAN_STAGE)
        origin = b->plan->stages[origin.index].base;
    return b->bases[origin.index];
}

static int make_config(struct build *b, struct err *e)
{
    CLEANUP(image_config_freep) struct image_config *parsed = NULL;
    CLEANUP(json_decrefp) json_t *config = plan_image_config(b->plan);
    if (config == NULL && b->options.squash)
        config = json_copy(b->plan->stages[b->n_stages - 1].image);
    if (b->options.squash)
        squash_config(b, config);
    if (config != NULL) {
        CLEANUP(freep) char *text = json_dumps(config, JSON_COMPACT);
        buf_adds(&b->config, text);
    } else {
        buf_add(&b->config, unchanged_base(b)->config.data, unchanged_base(b)->config.len);
    }
    if (image_config_parse(&parsed, b->config.data, b->config.len, e) < 0)
        return err_wrap(e, "the image's config");
    b->id = digest_of(b->config.data, b->config.len);
    b->id_text = digest_text(&b->id);
    snapshots_hold_blob(b->engine->snapshots, &b->id);
    return 0;
}

/* It gets its name by a rename, for the collector deletes the store's files that it does not know.
 */
static void write_config(void *arg)
{
    struct build *b = arg;
    struct err *e = &b->op.error;
    CLEANUP(freep) char *draft = xasprintf("%s/config", b->dir);
    CLEANUP(freep) char *blobs = xasprintf("%s/blobs/sha256", b->engine->store);
    if (fs_write_file(AT_FDCWD, draft, b->config.data, b->config.len, 0600, e) < 0)
        return;
    CLEANUP(closep) int dir = open(blobs, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0 || renameat(AT_FDCWD, draft, dir, b->id.hex) < 0)
        err_errno(e, errno, "store the image's config");
    else
        (void)fs_sync_dir(dir, e); /* `e` tells */
}

static void on_config_written(void *arg)
{
    operation_end(&((struct build *)arg)->op, NULL);
}

void result_write_config(struct build *b)
{
    operation_begin(&b->op, NULL);
    work_start(b->engine->loop, WORK_THREAD, write_config, on_config_written, b);
}

static void record(struct build *b, bool is_named_only)
{
    CLEANUP(message_freep) BuildImage *image = result_image(b);
    image->is_named_only = is_named_only;
    for (char *const *tag = b->options.tags; *tag != NULL; tag++)
        protocol_append(&image->tags, &image->n_tags, xstrdup(*tag));
    operation_call(&b->op, BUILD_METHOD__RECORD, &image->base, NULL);
}

/* An image that the store has already is only named, so an unchanged build writes nothing. */
bool result_record(struct build *b)
{
    enum { NEW, NAMING, WRITING, RECORDING };
    struct err e;
    if (b->round == NEW && make_config(b, &e) < 0) {
        build_fail(b, &b->export_progress, &e);
        return false;
    }
    if (b->options.skips_image)
        return true;
    if (b->round == NEW) {
        record(b, /* is_named_only */ true);
    } else if (b->round == NAMING && !b->op.is_busy && b->op.error.code == ERR_NOT_FOUND) {
        result_write_config(b);
    } else if (b->round == WRITING && has_succeeded(b)) {
        record(b, /* is_named_only */ false);
    } else {
        if (!has_succeeded(b))
            return false;
        step_report_end(b, &b->export_progress, BUILD_STEP_DONE, b->top);
        return true;
    }
    b->round++;
    return false;
}

/* ---- pushing ---- */

static void take_digest(struct build *b)
{
    struct digest digest;
    const char *text = json_string_value(json_object_get(b->op.aux, "Digest"));
    if (text != NULL && digest_parse(text, &digest))
        b->manifest_digest = digest_text(&digest);
    b->result.manifest_size = json_integer_value(json_object_get(b->op.aux, "Size"));
}

bool result_push(struct build *b)
{
    enum { NEW, ASKING, PUSHING };
    while (b->options.push && b->options.tags[b->n_pushed] != NULL) {
        CLEANUP(freep) char *tag = result_tag(b->options.tags[b->n_pushed]);
        if (b->op.is_busy || build_has_failed(b))
            return false;
        if (b->round == NEW) {
            step_report_begin(b, &b->export_progress, BUILD_STEP_INTERNAL,
                              xasprintf("pushing %s", tag));
            b->op.step_id = b->export_progress.step.id;
            credentials_ask(&b->op, tag);
        } else if (b->round == ASKING) {
            const BuildReference request = {.base.descriptor = &build_reference__descriptor,
                                            .reference = tag,
                                            .auth = credentials_of(&b->op)};
            operation_call(&b->op, BUILD_METHOD__PUSH, &request.base, NULL);
        } else if (has_succeeded(b)) {
            take_digest(b);
            step_report_end(b, &b->export_progress, BUILD_STEP_DONE, b->top);
            b->n_pushed++;
        }
        b->round = (b->round + 1) % (PUSHING + 1);
    }
    return true;
}

char *result_tag(const char *written)
{
    CLEANUP(reference_done) struct reference ref = {0};
    if (reference_parse(&ref, written, NULL) < 0)
        abort(); /* build_options_check() has accepted it */
    reference_default_tag(&ref);
    return reference_tagged(&ref);
}
