/* stages.c - the scheduler of one build. Every stage whose base is there runs its steps in order,
 * and a step waits only for the stages that it reads. */
#include <stdio.h>

#include "agent/swarm-build/engine/step.h"
#include "common/mem.h"

/* FROM a context is a COPY of all of it onto nothing. */
struct context_copy {
    struct plan_step step;
    struct plan_source source;
};

/* ---- origins ---- */

bool origin_is_ready(struct build *b, const struct plan_origin *o)
{
    if (o->kind == PLAN_CONTEXT)
        return source_of_context(b, o->context) != NULL;
    return o->kind != PLAN_STAGE || b->stages[o->index].is_done;
}

struct snapshot *origin_snapshot(const struct build *b, const struct plan_origin *o)
{
    return o->kind == PLAN_IMAGE   ? b->bases[o->index]->top
           : o->kind == PLAN_STAGE ? b->stages[o->index].top
                                   : NULL;
}

FilesSource *origin_source(struct build *b, const struct plan_origin *o, const char *path)
{
    FilesSource *source = files_source(snapshot_dirs(origin_snapshot(b, o)), path);
    if (o->kind == PLAN_CONTEXT) {
        const struct source *context = source_of_context(b, o->context);
        field_set(&source->context, context->path);
        field_set(&source->digest_cache, context->digests);
    }
    return source;
}

/* ---- progress ---- */

static char *name_of(struct stage *stage, const char *text)
{
    int width = snprintf(NULL, 0, "%u", stage->count);
    bool has_name = stage->plan->is_named || stage->build->n_stages > 1;
    return xasprintf("[%s%s%*u/%u] %s", has_name ? stage->plan->name : "", has_name ? " " : "",
                     width, ++stage->shown, stage->count, text);
}

void stage_begin_progress(struct stage *stage, struct progress *p, const struct plan_step *step)
{
    struct build *b = stage->build;
    p->step = (struct build_step){.instruction = step->text,
                                  .number = step->number,
                                  .count = b->plan->steps_total,
                                  .line = step->line,
                                  .end_line = step->last_line};
    if (stage->shown == 0)
        step_report_begin(b, p, BUILD_STEP_FROM, name_of(stage, step->text));
    else if (step->kind == PLAN_STEP_CONFIG)
        step_report_begin(b, p, BUILD_STEP_METADATA, xstrdup(step->text));
    else
        step_report_begin(b, p, BUILD_STEP_LAYER, name_of(stage, step->text));
}

static void report_at_once(struct stage *stage, const struct plan_step *step)
{
    struct progress p = {0};
    stage_begin_progress(stage, &p, step);
    step_report_end(stage->build, &p, BUILD_STEP_DONE, stage->top);
    step_report_done(&p);
}

/* ---- one stage ---- */

static void begin(struct stage *stage)
{
    const struct plan_stage *plan = stage->plan;
    struct plan_step from = {
        .line = plan->line, .last_line = plan->line, .number = plan->number, .text = plan->text};
    stage->has_begun = true;
    stage->count = 1;
    for (size_t i = 0; i < plan->steps_len; i++)
        stage->count += plan->steps[i].kind != PLAN_STEP_CONFIG;
    stage->top = snapshot_ref(origin_snapshot(stage->build, &plan->base));
    if (plan->base.kind == PLAN_STAGE)
        stage->runs = stage->build->stages[plan->base.index].runs;
    if (plan->base.kind != PLAN_CONTEXT) {
        report_at_once(stage, &from);
        return;
    }
    struct context_copy *c = stage->context_copy = xcalloc(1, sizeof(*c));
    c->source = (struct plan_source){.kind = PLAN_SOURCE_PATH, .name = "/"};
    c->step = from;
    c->step.kind = PLAN_STEP_COPY;
    c->step.cache_text = "FROM context";
    c->step.copy = (struct plan_copy){
        .from = plan->base, .sources = &c->source, .sources_len = 1, .destination = "/"};
    stage->step = step_new(stage, &c->step);
}

static void advance(struct stage *stage)
{
    struct build *b = stage->build;
    if (!stage->has_begun && origin_is_ready(b, &stage->plan->base))
        begin(stage);
    while (stage->has_begun && !stage->is_done && !build_has_failed(b)) {
        if (stage->step != NULL && !step_advance(stage->step))
            return;
        step_free(STEAL(stage->step));
        if (stage->context_copy != NULL)
            stage->plan->base_result = stage->context_copy->step.result;
        if (stage->next == stage->plan->steps_len) {
            stage->is_done = true;
            return;
        }
        struct plan_step *next = &stage->plan->steps[stage->next++];
        if (next->kind == PLAN_STEP_CONFIG)
            report_at_once(stage, next);
        else
            stage->step = step_new(stage, next);
    }
}

/* A lost layer goes with the workspace of the build that made it. A step that has read it meanwhile
 * may have seen only some of its files, so no result is accepted any more. */
static void fail_if_layers_are_lost(struct build *b)
{
    struct err e;
    for (size_t i = 0; i < b->n_stages; i++)
        if (snapshot_check(b->stages[i].top, &e) < 0)
            build_fail(b, NULL, &e);
}

/* A stage reads only earlier ones, so one pass does all that can be done. */
bool stages_advance(struct build *b)
{
    bool are_done = true;
    if (b->stages == NULL) {
        b->n_stages = b->plan->stages_len;
        b->stages = xcalloc(b->n_stages, sizeof(*b->stages));
        for (size_t i = 0; i < b->n_stages; i++)
            b->stages[i] = (struct stage){.build = b, .plan = &b->plan->stages[i]};
    }
    fail_if_layers_are_lost(b);
    for (size_t i = 0; i < b->n_stages && (are_done || !b->options.is_classic); i++) {
        advance(&b->stages[i]);
        are_done &= b->stages[i].is_done;
    }
    if (are_done)
        b->top = snapshot_ref(b->stages[b->n_stages - 1].top);
    return are_done;
}

void stages_abort(struct build *b)
{
    for (size_t i = 0; i < b->n_stages; i++)
        step_free(STEAL(b->stages[i].step));
}

void stages_free(struct build *b)
{
    for (size_t i = 0; i < b->n_stages; i++) {
        snapshot_unref(b->stages[i].top);
        free(b->stages[i].context_copy);
    }
    free(b->stages);
}
