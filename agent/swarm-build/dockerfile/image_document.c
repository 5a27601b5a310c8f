/* image_document.c - the config document of a stage's image (OCI image-spec, config.md). */
#include <assert.h>
#include <string.h>

#include "agent/swarm-build/dockerfile/planner.h"
#include "common/clock.h"
#include "common/json.h"
#include "common/mem.h"

#define HISTORY_COMMENT "swarm-build"

/* What is not listed describes the container that the base was committed from, or is a trigger. */
static const char *const image_members[] = {"architecture", "variant",     "os",
                                            "os.version",   "os.features", "author",
                                            "created",      "history",     "rootfs"};
static const char *const run_members[] = {"User",       "ExposedPorts", "Env",         "Entrypoint",
                                          "Cmd",        "Volumes",      "WorkingDir",  "Labels",
                                          "StopSignal", "StopTimeout",  "Healthcheck", "Shell"};

/* A copy that can be changed. In a list, what is no string is an empty one, as Docker reads it. */
static json_t *copy_setting(json_t *value)
{
    json_t *copy = json_copy(value);
    for (size_t i = 0; i < json_array_size(copy); i++)
        if (!json_is_string(json_array_get(copy, i)))
            json_array_set_new(copy, i, json_string(""));
    return copy;
}

json_t *image_document_new(const json_t *base, const struct platform *platform)
{
    json_t *image = json_object(), *run = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(image_members); i++) {
        json_t *value = json_get(base, image_members[i]);
        if (value != NULL)
            json_object_set(image, image_members[i], value);
    }
    if (json_object_get(image, "architecture") == NULL && platform->variant[0] != '\0')
        json_object_set_new(image, "variant", json_string(platform->variant));
    json_fill(image, "architecture", json_string(platform->architecture));
    json_fill(image, "os", json_string(platform->os));
    for (size_t i = 0; i < ARRAY_SIZE(run_members); i++) {
        json_t *value = json_get(json_get(base, "config"), run_members[i]);
        if (value != NULL && !(json_is_string(value) && json_string_length(value) == 0))
            json_object_set_new(run, run_members[i], copy_setting(value));
    }
    json_object_set_new(image, "config", run);
    return image;
}

static json_t *copy_array(json_t *array)
{
    return json_is_array(array) ? json_copy(array) : json_array();
}

/* Readers pair history and layers by position, so each layer of the base needs an entry. */
static void pad_history(json_t *history, size_t layers)
{
    size_t described = 0;
    for (size_t i = 0; i < json_array_size(history); i++)
        described += !json_is_true(json_get(json_array_get(history, i), "empty_layer"));
    for (; described < layers; described++)
        json_array_append_new(history, json_object());
}

static void add_step(const struct plan *p, const struct plan_step *step, json_t *image,
                     json_t *diff_ids)
{
    int64_t created_ns = p->epoch_s >= 0 ? p->epoch_s * 1000000000 : step->result.created_ns;
    if (p->epoch_s >= 0 || created_ns != 0 || !json_is_string(json_object_get(image, "created")))
        json_object_set_new(image, "created", json_string(time_rfc3339(created_ns).s));
    json_t *entry = json_pack("{s:O s:s s:s}", "created", json_object_get(image, "created"),
                              "created_by", step->created_by, "comment", HISTORY_COMMENT);
    assert(entry != NULL);
    if (step->result.has_layer)
        json_array_append_new(diff_ids, json_string(digest_text(&step->result.diff_id).s));
    else
        json_object_set_new(entry, "empty_layer", json_true());
    json_array_append_new(json_object_get(image, "history"), entry);
}

json_t *plan_image_config(const struct plan *p)
{
    assert(p->stages_len > 0);
    CLEANUP(freep) size_t *chain = xcalloc(p->stages_len, sizeof(*chain)); /* the target first */
    size_t chain_len = 0, steps = 0;
    struct plan_origin origin = {.kind = PLAN_STAGE, .index = p->stages_len - 1};
    for (; origin.kind == PLAN_STAGE; origin = p->stages[origin.index].base) {
        chain[chain_len++] = origin.index;
        steps += p->stages[origin.index].steps_len;
    }
    if (steps == 0 && origin.kind == PLAN_IMAGE)
        return NULL;
    json_t *image = json_copy(p->stages[chain[0]].image);
    json_t *history = copy_array(json_object_get(image, "history"));
    json_t *diff_ids = copy_array(json_get(json_object_get(image, "rootfs"), "diff_ids"));
    const struct plan_result *files = &p->stages[chain[chain_len - 1]].base_result;
    if (origin.kind == PLAN_CONTEXT && files->has_layer)
        json_array_append_new(diff_ids, json_string(digest_text(&files->diff_id).s));
    pad_history(history, json_array_size(diff_ids));
    json_object_set_new(image, "history", history);
    json_object_set_new(image, "rootfs",
                        json_pack("{s:s s:o}", "type", "layers", "diff_ids", diff_ids));
    while (chain_len-- > 0) {
        const struct plan_stage *stage = &p->stages[chain[chain_len]];
        for (size_t i = 0; i < stage->steps_len; i++)
            add_step(p, &stage->steps[i], image, diff_ids);
    }
    return image;
}
