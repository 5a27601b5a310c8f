/* bases.c - the images that a Dockerfile names: found in the store or pulled, all at once. */
#include <fcntl.h>

#include "agent/image/records.h"
#include "agent/swarm-build/engine/state.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

void credentials_ask(struct operation *op, const char *reference)
{
    CLEANUP(reference_done) struct reference ref = {0};
    bool is_valid = reference_parse(&ref, reference, NULL) == 0;
    operation_ask(op, is_valid ? op->build->ops->credentials : NULL, ref.domain);
}

/* As in Docker, a credential helper that fails does not keep public images from being pulled. */
char *credentials_of(struct operation *op)
{
    return op->error.code == 0 && op->answer.len > 0 ? (char *)buf_str(&op->answer) : NULL;
}

static void resolve(struct base *base, const struct plan_image *image, bool pull)
{
    const struct platform_text platform = platform_text(&image->platform);
    const BuildReference request = {.base.descriptor = &build_reference__descriptor,
                                    .reference = (char *)image->reference,
                                    .platform =
                                        image->is_platform_given ? (char *)platform.s : NULL,
                                    .pull = pull,
                                    .stack = (char *)base->op.build->options.stack,
                                    .scope = (char *)base->op.build->options.scope,
                                    .auth = pull ? credentials_of(&base->op) : NULL};
    operation_call(&base->op, BUILD_METHOD__RESOLVE, &request.base, &build_image__descriptor);
}

static int take_layers(struct build *b, struct base *base, struct err *e)
{
    const BuildImage *image = base->op.reply;
    for (size_t i = 0; i < image->n_layers; i++) {
        struct image_layer layer;
        if (protocol_read_layer(image->layers[i], &layer, e) < 0)
            return e->code;
        struct snapshot *below = base->top;
        base->top = snapshot_find(b->engine->snapshots, below, &layer);
        snapshot_unref(below);
        if (base->top == NULL)
            return err_set(e, ERR_NOT_FOUND,
                           "its layer %zu is missing: remove the image, and build again", i + 1);
    }
    return 0;
}

static int take_image(struct build *b, struct member *m, size_t index, struct err *e)
{
    struct base *base = m->bases[index];
    struct digest digest;
    if (!digest_parse(((BuildImage *)base->op.reply)->id, &digest))
        return err_set(e, ERR_CORRUPT, "swarmd sent no image id");
    CLEANUP(freep) char *path = xasprintf("%s/blobs/sha256/%s", b->engine->store, digest.hex);
    if (take_layers(b, base, e) < 0 ||
        fs_read_file(AT_FDCWD, path, IMAGE_CONFIG_BYTES_MAX, &base->config, e) < 0)
        return e->code;
    CLEANUP(json_decrefp)
    json_t *config = image_config_json(base->config.data, base->config.len, e);
    if (config == NULL)
        return e->code;
    plan_image_set(m->plan, index, config);
    return 0;
}

static void begin(struct build *b, const struct member *m, struct base *base,
                  const struct plan_image *image)
{
    CLEANUP(reference_done) struct reference ref = {0};
    bool has_tag =
        reference_parse(&ref, image->reference, NULL) == 0 && ref.digest == NULL && ref.tag != NULL;
    CLEANUP(freep) char *name = has_tag ? reference_tagged(&ref) : xstrdup(image->reference);
    base->progress.step.line = base->progress.step.end_line = image->line;
    step_report_begin(
        b, &base->progress, BUILD_STEP_INTERNAL,
        xasprintf("[%sinternal] load metadata for %s", step_report_platform(b, m).s, name));
    base->op.step_id = base->progress.step.id;
}

static void finish(struct build *b, struct member *m, size_t index)
{
    struct base *base = m->bases[index];
    struct err *e = &base->op.error;
    if (e->code == 0 && take_image(b, m, index, e) == 0) {
        base->state = BASE_READY;
        step_report_end(b, &base->progress, BUILD_STEP_DONE, NULL);
        return;
    }
    err_wrap(e, "image %s%s", m->plan->images[index].reference, m->plan->images[index].hint);
    build_fail(b, &base->progress, e);
}

static void advance(struct build *b, struct member *m, size_t index)
{
    struct base *base = m->bases[index];
    const struct plan_image *image = &m->plan->images[index];
    bool is_id = strncmp(image->reference, "sha256:", 7) == 0;
    while (base->state != BASE_READY && !base->op.is_busy && !build_has_failed(b)) {
        if (base->state == BASE_NEW) {
            begin(b, m, base, image);
            base->state = BASE_SEARCHING;
            if (b->options.pull && !is_id)
                base->op.error.code = ERR_NOT_FOUND;
            else
                resolve(base, image, false);
        } else if (base->state == BASE_SEARCHING && base->op.error.code == ERR_NOT_FOUND &&
                   !is_id) {
            base->state = BASE_ASKING;
            credentials_ask(&base->op, image->reference);
        } else if (base->state == BASE_ASKING) {
            base->state = BASE_PULLING;
            resolve(base, image, true);
        } else {
            finish(b, m, index);
        }
    }
}

bool bases_advance(struct build *b, struct member *m)
{
    bool are_ready = true;
    m->bases = xreallocarray(m->bases, m->plan->images_len + 1, sizeof(struct base *));
    for (; m->n_bases < m->plan->images_len; m->n_bases++) {
        m->bases[m->n_bases] = xcalloc(1, sizeof(struct base));
        operation_init(&m->bases[m->n_bases]->op, b->engine, b);
    }
    for (size_t i = 0; i < m->n_bases; i++) {
        advance(b, m, i);
        are_ready &= m->bases[i]->state == BASE_READY;
    }
    return are_ready;
}

void bases_free(struct member *m)
{
    for (size_t i = 0; i < m->n_bases; i++) {
        struct base *base = m->bases[i];
        operation_done(&base->op);
        step_report_done(&base->progress);
        snapshot_unref(base->top);
        buf_done(&base->config);
        free(base);
    }
    free(m->bases);
}
