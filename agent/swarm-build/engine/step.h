/* step.h - one RUN, COPY, ADD or WORKDIR: from the cache, or executed.
 *
 *     NEW ─► FETCHING ─► HASHING ─► KEYED ─► EXECUTING ─► DONE
 *      └── its quick key is cached ───┴── its key is ──────┘
 *
 * The key is the digest of the files below the step, the RUNs before it, its text, and the content
 * of the files that it reads. The quick key names those files by their layers instead, if they have
 * some. */
#ifndef AGENT_SWARM_BUILD_ENGINE_STEP_H
#define AGENT_SWARM_BUILD_ENGINE_STEP_H

#include "agent/swarm-build/engine/state.h"

struct step {
    struct stage *stage;
    struct build *build;
    struct plan_step *plan;
    enum { STEP_NEW, STEP_FETCHING, STEP_HASHING, STEP_KEYED, STEP_EXECUTING, STEP_DONE } state;
    struct digest key, quick_key;
    struct step_outcome *outcome; /* its stage's */
    struct operation op;
    struct progress progress;
    struct run *run;
};

/* step.c. When it is done, the stage has its layer and the plan its result. */
struct step *step_new(struct stage *stage, struct plan_step *plan);
bool step_advance(struct step *s);
void step_free(struct step *s);
bool step_ignores_cache(const struct step *s);
/* Ends the text of a cache key, so that a confined build shares none outside its stack. */
void step_confine_key(const struct step *s, struct buf *text);
/* None if it has no quick key. Its origins must be known. */
struct digest step_quick_key(const struct step *s, const struct step_basis *basis);
/* `checksum` is that of the files that it reads; none if it reads none. */
struct digest step_key(const struct step *s, const struct step_basis *basis,
                       const struct digest *checksum);
/* stage.runs after a RUN with that result. */
struct digest step_runs_after(const struct step_result *run);
struct step_result step_result_of(const struct cache_record *r);
/* After operation_enter(): begins `s->op`, a layer on top of the stage. Takes `request`. */
void step_make_layer(struct step *s, FilesRequest *request);

/* stages.c */
void stage_begin_progress(struct stage *stage, struct progress *p, const struct plan_step *step);

/* inputs.c: the files that a step reads */
/* Asks `is_ready` about every one of their origins. */
bool inputs_all_origins(const struct step *s,
                        bool (*is_ready)(const struct stage *stage, const struct plan_origin *o));
bool inputs_are_fetched(struct step *s);
/* Adds what identifies them without reading them, and returns whether that is all of them. */
bool inputs_describe(const struct step *s, struct buf *text);
/* Likewise for those that the checksum leaves out; returns whether there are others. */
bool inputs_describe_unhashed(const struct step *s, struct buf *text);
/* These begin `s->op`, after operation_enter(). */
void inputs_checksum(struct step *s);
void inputs_copy(struct step *s);

/* run.c */
/* Takes its cache mounts. False: some are locked, or the build has failed. */
bool run_begin(struct step *s);
/* True: `s->op` has made its layer. */
bool run_advance(struct step *s);
void run_free(struct step *s);

#endif
