/* inputs.c - the files that a step reads: the sources of COPY and ADD, the bind mounts of RUN. */
#include "agent/swarm-build/engine/step.h"
#include "common/json.h"
#include "common/mem.h"

static size_t count_sources(const struct step *s)
{
    return s->plan->kind == PLAN_STEP_COPY ? s->plan->copy.sources_len : 0;
}

static size_t count_mounts(const struct step *s)
{
    return s->plan->kind == PLAN_STEP_RUN ? s->plan->run.mounts_len : 0;
}

static bool is_remote(const struct plan_source *source)
{
    return source->kind == PLAN_SOURCE_URL || source->kind == PLAN_SOURCE_GIT;
}

/* A whole image or stage is identified well enough by its layers. */
static bool is_hashed(const struct plan_mount *m)
{
    return m->type == PLAN_MOUNT_BIND &&
           (m->from.kind == PLAN_CONTEXT || strcmp(m->source, "/") != 0);
}

bool inputs_have_origins(struct step *s)
{
    bool are_ready = true;
    for (size_t i = 0; i < count_sources(s); i++)
        if (s->plan->copy.sources[i].kind == PLAN_SOURCE_PATH)
            are_ready &= origin_is_ready(s->build, &s->plan->copy.from);
    for (size_t i = 0; i < count_mounts(s); i++) {
        const struct plan_mount *m = &s->plan->run.mounts[i];
        if (m->type == PLAN_MOUNT_BIND || m->type == PLAN_MOUNT_CACHE)
            are_ready &= origin_is_ready(s->build, &m->from);
    }
    return are_ready;
}

/* One URL after the other, which bounds the downloads. */
bool inputs_are_fetched(struct step *s)
{
    for (size_t i = 0; i < count_sources(s); i++) {
        const struct plan_source *source = &s->plan->copy.sources[i];
        if (is_remote(source) && source_of_url(s->build, s->plan, source->name) == NULL)
            return false;
    }
    return true;
}

/* False: it has no layers. */
static bool describe_origin(const struct step *s, const struct plan_origin *o, struct buf *text)
{
    buf_addf(text, "%s,", snapshot_chain(origin_snapshot(s->build, o)).hex);
    return o->kind != PLAN_CONTEXT;
}

bool inputs_describe(const struct step *s, struct buf *text)
{
    const struct plan_copy *copy = &s->plan->copy;
    bool is_all = true;
    for (size_t i = 0; i < count_sources(s); i++) {
        if (copy->sources[i].kind == PLAN_SOURCE_PATH)
            is_all &= describe_origin(s, &copy->from, text);
        else if (is_remote(&copy->sources[i])) /* the step's text has its checksum */
            is_all &= copy->checksum != NULL;
    }
    for (size_t i = 0; i < count_mounts(s); i++)
        if (s->plan->run.mounts[i].type == PLAN_MOUNT_BIND)
            is_all &= describe_origin(s, &s->plan->run.mounts[i].from, text);
    return is_all;
}

bool inputs_describe_unhashed(const struct step *s, struct buf *text)
{
    bool has_others = count_sources(s) > 0;
    for (size_t i = 0; i < count_mounts(s); i++) {
        const struct plan_mount *m = &s->plan->run.mounts[i];
        has_others |= is_hashed(m);
        if (m->type == PLAN_MOUNT_BIND && !is_hashed(m))
            (void)describe_origin(s, &m->from, text); /* it has layers */
    }
    return has_others;
}

/* ---- as files.h wants them ---- */

static struct files_source source_of(struct step *s, const struct plan_source *source)
{
    if (source->kind == PLAN_SOURCE_TEXT)
        return (struct files_source){
            .path = source->name, .content = source->text, .content_len = strlen(source->text)};
    if (source->kind == PLAN_SOURCE_PATH)
        return (struct files_source){.tree = origin_tree(s->build, &s->plan->copy.from),
                                     .path = source->name,
                                     .unpack = source->unpacks};
    const struct source *fetched = source_of_url(s->build, s->plan, source->name);
    return (struct files_source){.tree.context = fetched->path,
                                 .path = fetched->file_name != NULL ? fetched->file_name : "/",
                                 .is_literal = true,
                                 .unpack = source->unpacks};
}

static struct files_selection select_inputs(struct step *s)
{
    struct files_source *sources = xcalloc(count_sources(s) + count_mounts(s), sizeof(*sources));
    size_t n = 0;
    for (size_t i = 0; i < count_sources(s); i++)
        sources[n++] = source_of(s, &s->plan->copy.sources[i]);
    for (size_t i = 0; i < count_mounts(s); i++) {
        const struct plan_mount *m = &s->plan->run.mounts[i];
        if (is_hashed(m))
            sources[n++] = (struct files_source){
                .tree = origin_tree(s->build, &m->from), .path = m->source, .is_literal = true};
    }
    return (struct files_selection){.sources = sources,
                                    .sources_len = n,
                                    .excludes = s->plan->copy.excludes,
                                    .parents = s->plan->copy.keeps_parents};
}

static void selection_done(struct files_selection *selection)
{
    struct files_source *sources = (struct files_source *)selection->sources;
    for (size_t i = 0; i < selection->sources_len; i++)
        origin_tree_done(&sources[i].tree);
    free(sources);
}

void inputs_checksum(struct step *s)
{
    CLEANUP(selection_done) struct files_selection selection = select_inputs(s);
    operation_files(&s->op,
                    files_checksum(s->build->workspace, &selection, operation_on_files, &s->op));
}

void inputs_copy(struct step *s)
{
    const struct plan_copy *plan = &s->plan->copy;
    struct files_copy copy = {.base = step_base(s),
                              .selection = select_inputs(s),
                              .destination = plan->destination,
                              .chown = plan->chown,
                              .chmod = plan->chmod,
                              .link = plan->is_link,
                              .replaces = s->build->options.is_classic};
    operation_files(&s->op, files_copy(s->build->workspace, &copy, operation_on_layer, &s->op));
    selection_done(&copy.selection);
    strv_free((char **)copy.base.layers);
}
