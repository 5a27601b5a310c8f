/* options.c - a build's options: copied, checked, and passed to the planner. */
#include "agent/swarm-build/engine/state.h"
#include "common/api/image_reference.h"
#include "common/json.h"
#include "common/mem.h"

static char *copy_text(const char *text)
{
    return text != NULL && text[0] != '\0' ? xstrdup(text) : NULL;
}

static char **copy_texts(char *const *texts)
{
    char **copy = xcalloc(strv_len(texts) + 1, sizeof(*copy));
    for (size_t i = 0; texts != NULL && texts[i] != NULL; i++)
        copy[i] = xstrdup(texts[i]);
    return copy;
}

static struct build_source copy_source(const struct build_source *s)
{
    return (struct build_source){copy_text(s->name), s->kind,
                                 xstrdup(s->value != NULL ? s->value : "")};
}

static void free_source(const struct build_source *s)
{
    free((char *)s->name);
    free((char *)s->value);
}

void build_options_copy(struct build_options *to, const struct build_options *from)
{
    struct build_source *named = xcalloc(from->n_named_contexts + 1, sizeof(*named));
    for (size_t i = 0; i < from->n_named_contexts; i++)
        named[i] = copy_source(&from->named_contexts[i]);
    *to = *from;
    to->dockerfile = NULL; /* the build has it */
    to->dockerfile_name = copy_text(from->dockerfile_name);
    to->context = copy_source(&from->context);
    to->named_contexts = named;
    to->target = copy_text(from->target);
    to->platform = copy_text(from->platform);
    to->args = json_deep_copy(from->args);
    to->labels = json_deep_copy(from->labels);
    to->no_cache_stages = copy_texts(from->no_cache_stages);
    to->host_config = json_deep_copy(from->host_config);
    to->hostname = copy_text(from->hostname);
    to->tags = copy_texts(from->tags);
}

void build_options_done(struct build_options *o)
{
    for (size_t i = 0; i < o->n_named_contexts; i++)
        free_source(&o->named_contexts[i]);
    free((struct build_source *)o->named_contexts);
    free_source(&o->context);
    free((char *)o->dockerfile_name);
    free((char *)o->target);
    free((char *)o->platform);
    free((char *)o->hostname);
    json_decref(o->args);
    json_decref(o->labels);
    json_decref(o->host_config);
    strv_free((char **)o->no_cache_stages);
    strv_free((char **)o->tags);
}

static int check_tag(const char *tag, struct err *e)
{
    CLEANUP(reference_done) struct reference ref = {0};
    if (reference_check_new_name(tag, e) < 0 || reference_parse(&ref, tag, e) < 0)
        return e->code;
    return ref.digest != NULL
               ? err_set(e, ERR_INVALID, "refusing to create a tag with a digest reference")
               : 0;
}

int build_options_check(const struct build_options *o, struct err *e)
{
    struct platform platform;
    for (char *const *tag = o->tags; *tag != NULL; tag++)
        if (check_tag(*tag, e) < 0)
            return e->code;
    for (size_t i = 0; i < o->n_named_contexts; i++)
        if (o->named_contexts[i].name == NULL)
            return err_set(e, ERR_INVALID, "a build context has no name: write NAME=VALUE");
    if (o->push && (o->tags[0] == NULL || o->skips_image))
        return err_set(e, ERR_INVALID, "there is nothing to push: name the image with --tag");
    return o->platform != NULL ? platform_parse(o->platform, &platform, e) : 0;
}

int build_options_plan(struct build *b, struct err *e)
{
    const struct build_options *o = &b->options;
    CLEANUP(json_decrefp) json_t *contexts = json_object();
    for (size_t i = 0; i < o->n_named_contexts; i++) {
        const struct build_source *s = &o->named_contexts[i];
        json_object_set_new(contexts, s->name,
                            s->kind == BUILD_SOURCE_IMAGE
                                ? json_sprintf("docker-image://%s", s->value)
                                : json_string("files"));
    }
    struct plan_options planning = {.file_name = o->dockerfile_name,
                                    .target = o->target,
                                    .args = o->args,
                                    .labels = o->labels,
                                    .contexts = contexts,
                                    .build_platform = platform_host(),
                                    .is_classic = o->is_classic};
    if (o->platform != NULL && platform_parse(o->platform, &planning.target_platform, e) < 0)
        return e->code;
    return plan_new(&b->plan, buf_str(&b->dockerfile), b->dockerfile.len, &planning, e);
}
