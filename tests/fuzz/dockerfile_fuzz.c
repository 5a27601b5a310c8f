/* dockerfile_fuzz.c - any text as a Dockerfile, and as a .dockerignore. A plan is consistent, its
 * messages are plain text, and Windows' line ends and byte order mark change nothing. */
#include <assert.h>
#include <string.h>

#include "agent/swarm-build/dockerfile/plan.h"
#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/dockerignore.h"
#include "common/utf8.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void check_printable(const char *text)
{
    assert(utf8_is_whole(text));
    for (; *text != '\0'; text++)
        assert((unsigned char)*text >= ' ');
}

static void check_origin(const struct plan *p, size_t stage, struct plan_origin origin)
{
    assert(origin.kind != PLAN_STAGE || origin.index < stage);
    assert(origin.kind != PLAN_IMAGE || p->images[origin.index].config != NULL);
}

static void describe_step(const struct plan *p, size_t stage, const struct plan_step *step,
                          struct buf *out)
{
    check_printable(step->text);
    assert(step->number >= 1 && step->number <= p->steps_total);
    assert(step->workdir[0] == '/');
    assert(step->kind != PLAN_STEP_RUN || step->run.argv[0] != NULL);
    assert(step->kind != PLAN_STEP_COPY || step->copy.destination[0] == '/');
    assert(step->kind != PLAN_STEP_COPY || step->copy.sources_len > 0);
    check_origin(p, stage, step->copy.from);
    for (size_t i = 0; i < step->run.mounts_len; i++)
        check_origin(p, stage, step->run.mounts[i].from);
    buf_addf(out, "%u %s %s\n", step->line, step->created_by, step->cache_text);
}

static int plan_to_the_end(struct plan *p, struct err *e)
{
    CLEANUP(json_decrefp)
    json_t *config = json_pack("{s:{s:[s n] s:[s]}}", "config", "Env", "A=\xc3\xa4/b.c", "OnBuild",
                               "COPY --from=scratch $A .");
    int rv;
    while ((rv = plan_advance(p, e)) == PLAN_NEEDS_IMAGES)
        for (size_t i = 0; i < p->images_len; i++)
            if (p->images[i].config == NULL)
                plan_image_set(p, i, config);
    return rv;
}

/* The steps, or the error. The caller's. */
static char *outcome(const void *text, size_t len)
{
    CLEANUP(json_decrefp) json_t *args = json_pack("{s:s s:s}", "VERSION", "3", "EMPTY", "");
    CLEANUP(json_decrefp) json_t *contexts = json_pack("{s:s}", "docs", "directory");
    const struct plan_options options = {
        .args = args, .contexts = contexts, .build_platform = {"linux", "amd64", ""}};
    CLEANUP(plan_freep) struct plan *p = NULL;
    CLEANUP(buf_done) struct buf out = {0};
    struct err e = {0};
    if (plan_new(&p, text, len, &options, &e) < 0 || plan_to_the_end(p, &e) < 0) {
        assert(e.code < 0);
        check_printable(e.msg);
        return xstrdup(e.msg);
    }
    for (size_t i = 0; i < p->stages_len; i++) {
        check_origin(p, i, p->stages[i].base);
        for (size_t k = 0; k < p->stages[i].steps_len; k++)
            describe_step(p, i, &p->stages[i].steps[k], &out);
    }
    CLEANUP(json_decrefp) json_t *image = plan_image_config(p);
    CLEANUP(freep) char *written = json_dumps(image, JSON_COMPACT);
    assert(image == NULL || written != NULL);
    return xstrdup(buf_str(&out));
}

static void as_dockerignore(const uint8_t *p, size_t n)
{
    CLEANUP(dockerignore_freep) struct dockerignore *d = NULL;
    if (dockerignore_parse(&d, (const char *)p, n, NULL) == 0 && dockerignore_excludes(d, "a") &&
        !dockerignore_excludes(d, "a/\xc3\xa4/b.c"))
        assert(dockerignore_may_include_below(d, "a"));
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    CLEANUP(freep) char *plain = outcome(p, n);
    CLEANUP(buf_done) struct buf windows = {0};
    as_dockerignore(p, n);
    if (n == 0 || p[0] >= 0xfe) /* perhaps UTF-16 */
        return 0;
    buf_adds(&windows, "\xef\xbb\xbf");
    for (size_t i = 0; i < n; i++) {
        buf_adds(&windows, p[i] == '\n' ? "\r" : "");
        buf_add(&windows, p + i, 1);
    }
    CLEANUP(freep) char *again = outcome(windows.data, windows.len);
    assert(strcmp(plain, again) == 0);
    return 0;
}
