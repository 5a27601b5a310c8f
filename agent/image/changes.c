/* changes.c - see changes.h. */
#include "agent/image/changes.h"

#include <string.h>

#include "agent/image/dockerfile/parse.h"
#include "agent/image/dockerfile/settings.h"
#include "common/mem.h"
#include "common/utf8.h"

static int apply_instruction(json_t *run, struct words *words, const struct instruction *in,
                             struct err *e)
{
    CLEANUP(buf_done) struct buf history = {0};
    const struct settings settings = {.run = run, .words = words, .history = &history};
    const char *name = keyword_name(in->keyword);
    if (!settings_has(in->keyword) || in->keyword == KEYWORD_SHELL)
        return err_set(e, ERR_INVALID, "%s is not a valid change command", name);
    if (in->args[0] == '\0')
        return err_set(e, ERR_INVALID, "%s requires at least one argument", name);
    return settings_apply(&settings, in, e);
}

int image_change_apply(json_t *run, const char *text, struct err *e)
{
    CLEANUP(dockerfile_done) struct dockerfile d = {0};
    CLEANUP(json_decrefp) json_t *variables = words_variables(json_object_get(run, "Env"));
    if (!utf8_is_whole(text))
        return err_set(e, ERR_INVALID, "change: not valid UTF-8");
    int rv = dockerfile_parse(&d, text, strlen(text), e);
    struct words words = {.variables = variables, .escape = d.escape};
    for (size_t i = 0; rv == 0 && i < d.len; i++)
        rv = apply_instruction(run, &words, &d.instructions[i], e);
    return rv;
}
