/* copy_step.c - plans a COPY or an ADD: its sources, destination and flags. */
#include <string.h>

#include "agent/swarm-build/dockerfile/planner.h"
#include "agent/swarm-build/files/files.h"
#include "common/mem.h"
#include "common/text/dockerignore.h"
#include "common/text/path.h"

#define SOURCES_MAX 4096

static int read_flags(struct step_draft *d, struct err *e);
static json_t *written_paths(const struct instruction *in);
static int add_path(struct step_draft *d, const char *written, struct err *e);
static int add_heredoc(struct step_draft *d, const struct heredoc *h, struct err *e);
static int set_destination(struct step_draft *d, const char *written, struct err *e);
static int check_checksum(const struct plan_copy *copy, struct err *e);

int copy_step_plan(struct step_draft *d, struct err *e)
{
    const struct instruction *in = d->in;
    struct plan_copy *copy = &d->step->copy;
    CLEANUP(json_decrefp) json_t *paths = written_paths(in);
    size_t n = json_array_size(paths);
    d->step->kind = PLAN_STEP_COPY;
    buf_adds(&d->history, keyword_name(in->keyword));
    const struct heredoc *last = in->heredocs_len > 0 ? &in->heredocs[in->heredocs_len - 1] : NULL;
    if (n == 0 || (in->heredocs_len > 0 && in->args[last->marker_at + last->marker_len] == '\0'))
        return err_set(e, ERR_INVALID, "the destination must come last, and be no here-document");
    if (n > SOURCES_MAX)
        return err_set(e, ERR_LIMIT, "more than %d sources", SOURCES_MAX);
    if (read_flags(d, e) < 0 || words_charge(&d->planner->words, n * sizeof(*copy->sources), e) < 0)
        return e->code;
    copy->sources = planner_keep(d->planner, xcalloc(n + in->heredocs_len, sizeof(*copy->sources)));
    for (size_t i = 0; i + 1 < n; i++)
        if (add_path(d, json_string_value(json_array_get(paths, i)), e) < 0)
            return e->code;
    for (size_t i = 0; i < in->heredocs_len; i++)
        if (add_heredoc(d, &in->heredocs[i], e) < 0)
            return e->code;
    if (set_destination(d, json_string_value(json_array_get(paths, n - 1)), e) < 0)
        return e->code;
    return check_checksum(copy, e);
}

/* ---------------------------------------------------------------- flags */

/* *ret stays NULL if the flag is absent or empty. */
static int expand_flag(struct step_draft *d, const char *name, const char **ret, struct err *e)
{
    const char *written = instruction_flag(d->in, name);
    const char *value = planner_expand(d->planner, written != NULL ? written : "", e);
    if (value == NULL)
        return e->code;
    if (value[0] == '\0')
        return 0;
    *ret = value;
    draft_key(d, name, value);
    buf_addf(&d->history, " --%s=%s", name, value);
    return 0;
}

/* Octal, or clauses as chmod(1) reads them: "u=rwX,go-w". */
static bool is_mode(const char *text)
{
    if (text[strspn(text, "01234567")] == '\0')
        return strtoul(text, NULL, 8) <= 07777;
    for (;; text++) {
        text += strspn(text, "ugoa");
        if (strspn(text, "+-=") == 0)
            return false;
        text += strspn(text, "+-=rwxXstugo");
        if (*text != ',')
            return *text == '\0';
    }
}

static int read_excludes(struct step_draft *d, struct err *e)
{
    const json_t *written = json_object_get(d->in->flags, "exclude");
    CLEANUP(dockerignore_freep) struct dockerignore *checked = NULL;
    char **patterns = planner_keep_strings(d->planner, written);
    for (char **pattern = patterns; *pattern != NULL; pattern++)
        draft_key(d, "exclude", *pattern);
    d->step->copy.excludes = patterns;
    return dockerignore_new(&checked, patterns, e) < 0 ? err_wrap(e, "--exclude") : 0;
}

static int read_flags(struct step_draft *d, struct err *e)
{
    struct plan_copy *copy = &d->step->copy;
    const char *from = instruction_flag(d->in, "from");
    copy->from.kind = PLAN_CONTEXT;
    if (from != NULL && from[0] != '\0' && draft_origin(d, from, &copy->from, e) < 0)
        return e->code;
    copy->is_link = instruction_switch(d->in, "link", false);
    copy->keeps_parents = instruction_switch(d->in, "parents", false);
    copy->keeps_git_dir = instruction_switch(d->in, "keep-git-dir", false);
    draft_key_number(d, "link", copy->is_link);
    draft_key_number(d, "parents", copy->keeps_parents);
    draft_key_number(d, "keep-git-dir", copy->keeps_git_dir);
    if (copy->keeps_parents)
        buf_adds(&d->history, " --parents");
    if (expand_flag(d, "chown", &copy->chown, e) < 0 ||
        expand_flag(d, "chmod", &copy->chmod, e) < 0 ||
        expand_flag(d, "checksum", &copy->checksum, e) < 0)
        return e->code;
    if (copy->chmod != NULL && !is_mode(copy->chmod))
        return err_set(e, ERR_INVALID, "--chmod must be like 644 or u=rwX,go=rX, not \"%.60s\"",
                       copy->chmod);
    return read_excludes(d, e);
}

static int check_checksum(const struct plan_copy *copy, struct err *e)
{
    struct digest digest;
    if (copy->checksum == NULL)
        return 0;
    enum plan_source_kind kind = copy->sources[0].kind;
    if (copy->sources_len != 1 || (kind != PLAN_SOURCE_URL && kind != PLAN_SOURCE_GIT))
        return err_set(e, ERR_INVALID, "--checksum needs one source, a URL or a Git repository");
    if (kind == PLAN_SOURCE_URL && !digest_parse(copy->checksum, &digest))
        return err_set(e, ERR_INVALID, "--checksum must be sha256: and 64 lower-case hex digits");
    return 0;
}

/* ---------------------------------------------------------------- paths */

/* The arguments without the markers of here-documents. */
static json_t *written_paths(const struct instruction *in)
{
    CLEANUP(freep) char *args = xstrdup(in->args);
    struct instruction rest = *in;
    for (size_t i = 0; i < in->heredocs_len; i++)
        memset(args + in->heredocs[i].marker_at, ' ', in->heredocs[i].marker_len);
    rest.args = args;
    return instruction_words(&rest);
}

/* Whoever has the image can read its history, and can test guesses against the keys of its inline
 * cache. Besides, a CI job's token changes with every run. The caller's. */
static char *without_login(const char *source)
{
    const char *host = strstr(source, "://");
    host = host != NULL ? host + 3 : NULL;
    const char *at = host != NULL ? memrchr(host, '@', strcspn(host, "/?#")) : NULL;
    return at != NULL ? xasprintf("%.*s%s", (int)(host - source), source, at + 1) : xstrdup(source);
}

static int add_path(struct step_draft *d, const char *written, struct err *e)
{
    struct plan_copy *copy = &d->step->copy;
    struct plan_source source = {.name = planner_expand(d->planner, written, e)};
    bool is_add = d->in->keyword == KEYWORD_ADD;
    if (source.name == NULL)
        return e->code;
    enum files_remote_kind remote = files_remote_kind(source.name, false);
    if (!is_add && remote != FILES_NOT_REMOTE && strstr(source.name, "://") != NULL)
        return err_set(e, ERR_INVALID, "source can't be a URL for COPY: use ADD");
    if (is_add && remote != FILES_NOT_REMOTE)
        source.kind = remote == FILES_REMOTE_GIT ? PLAN_SOURCE_GIT : PLAN_SOURCE_URL;
    source.unpacks = source.kind != PLAN_SOURCE_GIT &&
                     instruction_switch(d->in, "unpack", is_add && remote == FILES_NOT_REMOTE);
    if (source.name[0] == '\0') /* as with Docker, an empty variable means the whole context */
        source.name = ".";
    copy->sources[copy->sources_len++] = source;
    CLEANUP(freep) char *shown = without_login(source.name);
    draft_key(d, source.unpacks ? "archive" : "source",
              source.kind == PLAN_SOURCE_PATH ? source.name : shown);
    buf_addf(&d->history, " %s", shown);
    return 0;
}

static int add_heredoc(struct step_draft *d, const struct heredoc *h, struct err *e)
{
    struct planner *p = d->planner;
    struct plan_copy *copy = &d->step->copy;
    const char *text = planner_keep(p, heredoc_text(h));
    if (strchr(h->name, '/') != NULL || strcmp(h->name, ".") == 0 || strcmp(h->name, "..") == 0)
        return err_set(e, ERR_INVALID, "the name of a here-document must be a file's, not %.60s",
                       h->name);
    if (h->expands) {
        struct words words = {.variables = p->words.variables, .escape = '\\'};
        text = planner_keep(p, words_expand_document(&words, text, e));
        if (text == NULL || words_charge(&p->words, words.work, e) < 0)
            return err_wrap(e, "<<%.60s (write <<\"%.60s\" to expand nothing)", h->name, h->name);
    }
    copy->sources[copy->sources_len++] =
        (struct plan_source){.kind = PLAN_SOURCE_TEXT, .name = h->name, .text = text};
    draft_key(d, "document", h->name);
    draft_key(d, "text", text);
    buf_addf(&d->history, " <<%s", h->name);
    return 0;
}

static int set_destination(struct step_draft *d, const char *written, struct err *e)
{
    const char *path = planner_expand(d->planner, written, e);
    if (path == NULL)
        return e->code;
    const char *slash = strrchr(path, '/'), *last = slash != NULL ? slash + 1 : path;
    bool is_directory = last[0] == '\0' || strcmp(last, ".") == 0 || strcmp(last, "..") == 0;
    CLEANUP(freep) char *clean = path_resolve(d->step->workdir, path);
    d->step->copy.destination = planner_keep(
        d->planner, xasprintf("%s%s", clean, is_directory && clean[1] != '\0' ? "/" : ""));
    draft_key(d, "destination", d->step->copy.destination);
    buf_addf(&d->history, " %s", path);
    return 0;
}
