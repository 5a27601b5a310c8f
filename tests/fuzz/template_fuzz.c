/* template_fuzz.c - a template as a stranger wrote it, in a spec or a config: swarmd is root when
 * it fills it in. It must end soon, and within its limits. */
#include <assert.h>
#include <string.h>

#include "common/mem.h"
#include "common/template/template.h"

#define WORK_MAX 65536

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static json_t *get_word(void *arg, const char *of, struct err *e)
{
    (void)arg;
    if (of[0] != '\0')
        return json_string(of);
    (void)err_set(e, ERR_NOT_FOUND, "there is none");
    return NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    static const struct template_lookup lookups[] = {{"word", get_word}, {NULL, NULL}};
    CLEANUP(freep) char *text = xstrndup((const char *)p, n);
    CLEANUP(template_freep) struct template *t = NULL;
    struct err e = {0};
    if (template_parse(&t, text, lookups, &e) < 0) {
        assert(e.code < 0 && e.msg[0] != '\0');
        return 0;
    }
    CLEANUP(json_decrefp)
    json_t *dot = json_pack("{s{ss s{ss ss}} si sb s[ss]}", "Task", "Name", "web.1", "Labels", "a",
                            "1", "b.c/d", "2", "N", 7, "On", 1, "L", "x", "y");
    for (int missing = TEMPLATE_MISSING_IS_ERROR; missing <= TEMPLATE_MISSING_IS_NIL; missing++) {
        const struct template_use use = {.missing = (enum template_missing)missing,
                                         .work_max = WORK_MAX};
        struct buf out = {0};
        int rv = template_run(t, dot, &use, &out, &e);
        assert(rv == 0 ? out.len <= WORK_MAX : e.code == rv && e.msg[0] != '\0');
        buf_done(&out);
    }
    return 0;
}
