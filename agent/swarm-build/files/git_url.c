/* git_url.c - see git_url.h. */
#include "agent/swarm-build/files/git_url.h"

#include "common/mem.h"
#include "common/text/hex.h"

#define WORD_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-"
#define EXPLICIT_GIT    "git+"

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool is_http(const char *text)
{
    return starts_with(text, "http://") || starts_with(text, "https://");
}

/* "user@host:path". Neither name may look like an option of ssh. */
static bool is_scp_style(const char *text)
{
    const char *at = text + strspn(text, WORD_CHARACTERS "_");
    if (at == text || text[0] == '-' || at[0] != '@' || at[1] == '-')
        return false;
    const char *colon = at + 1 + strspn(at + 1, WORD_CHARACTERS ".");
    return colon > at + 1 && *colon == ':';
}

bool git_url_is_repository(const char *text)
{
    if (is_http(text)) {
        const char *host = strstr(text, "//") + 2;
        size_t n = strcspn(host, "?#");
        return memchr(host, '/', n) != NULL && n > 4 && memcmp(host + n - 4, ".git", 4) == 0;
    }
    return starts_with(text, "git://") || starts_with(text, "ssh://") || is_scp_style(text) ||
           (starts_with(text, EXPLICIT_GIT) && is_http(text + strlen(EXPLICIT_GIT)));
}

bool git_url_is_github_shorthand(const char *text)
{
    return starts_with(text, "github.com/");
}

/* Replaces %XX, in place. */
static const char *decode(char *text)
{
    char *to = text;
    for (const char *from = text; *from != '\0'; to++) {
        uint8_t byte = 0;
        size_t n;
        bool is_escape = from[0] == '%' && from[1] != '\0' &&
                         hex_parse((char[]){from[1], from[2], '\0'}, &byte, 1, &n) && byte != 0;
        *to = is_escape ? (char)byte : *from;
        from += is_escape ? 3 : 1;
    }
    *to = '\0';
    return text;
}

/* A value may be given twice, if it is the same. */
static int set_text(char **field, const char *what, const char *value, struct err *e)
{
    if (value == NULL || value[0] == '\0' || (*field != NULL && strcmp(*field, value) == 0))
        return 0;
    if (*field != NULL)
        return err_set(e, ERR_INVALID, "the git source has two values for its %s: %s and %s", what,
                       *field, value);
    *field = xstrdup(value);
    return 0;
}

static int set_ref(struct git_url *u, const char *prefix, const char *name, struct err *e)
{
    CLEANUP(freep) char *ref = xasprintf("%s%s", starts_with(name, prefix) ? "" : prefix, name);
    return set_text(&u->ref, "ref", ref, e);
}

static int parse_bool(const char *key, const char *value, bool *ret, struct err *e)
{
    *ret = value[0] == '\0' || strcasecmp(value, "true") == 0 || strcmp(value, "1") == 0;
    if (*ret || strcasecmp(value, "false") == 0 || strcmp(value, "0") == 0)
        return 0;
    return err_set(e, ERR_INVALID, "%s in the git URL must be true or false", key);
}

static int parse_parameter(struct git_url *u, const char *key, const char *value, struct err *e)
{
    if (strcmp(key, "keep-git-dir") == 0)
        return parse_bool(key, value, &u->keeps_git_dir, e);
    if (strcmp(key, "submodules") == 0) {
        bool fetches = true;
        int rv = parse_bool(key, value, &fetches, e);
        u->skips_submodules = !fetches;
        return rv;
    }
    if (value[0] == '\0')
        return err_set(e, ERR_INVALID, "%s in the git URL has no value", key);
    if (strcmp(key, "ref") == 0)
        return set_ref(u, "", value, e);
    if (strcmp(key, "branch") == 0)
        return set_ref(u, "refs/heads/", value, e);
    if (strcmp(key, "tag") == 0)
        return set_ref(u, "refs/tags/", value, e);
    if (strcmp(key, "subdir") == 0)
        return set_text(&u->subdir, "subdirectory", value, e);
    if (strcmp(key, "checksum") == 0 || strcmp(key, "commit") == 0)
        return set_text(&u->checksum, "checksum", value, e);
    return err_set(e, ERR_INVALID,
                   "unknown parameter %s in the git URL: use ref, branch, tag, subdir, checksum, "
                   "keep-git-dir or submodules",
                   key);
}

int git_url_parse(struct git_url *u, const char *text, const char *checksum, struct err *e)
{
    CLEANUP(freep)
    char *copy = xstrdup(starts_with(text, EXPLICIT_GIT) ? text + strlen(EXPLICIT_GIT) : text);
    char *fragment = copy, *query = strsep(&fragment, "#");
    const char *remote = strsep(&query, "?");
    u->remote = xasprintf("%s%s", git_url_is_github_shorthand(remote) ? "https://" : "", remote);
    char *ref = strsep(&fragment, ":");
    if (set_text(&u->ref, "ref", ref != NULL ? decode(ref) : NULL, e) < 0 ||
        set_text(&u->subdir, "subdirectory", fragment != NULL ? decode(fragment) : NULL, e) < 0 ||
        set_text(&u->checksum, "checksum", checksum, e) < 0)
        return e->code;
    while (query != NULL && query[0] != '\0') {
        char *value = strsep(&query, "&"), *key = strsep(&value, "=");
        if (parse_parameter(u, decode(key), value != NULL ? decode(value) : "", e) < 0)
            return e->code;
    }
    if (u->ref != NULL && (u->ref[0] == '-' || strpbrk(u->ref, ":*") != NULL))
        return err_set(e, ERR_INVALID, "%s is not the name of a branch, tag or commit", u->ref);
    if (u->checksum != NULL && u->checksum[strspn(u->checksum, "0123456789abcdef")] != '\0')
        return err_set(e, ERR_INVALID,
                       "the checksum of a git source is a commit id or its beginning, not %s",
                       u->checksum);
    return 0;
}

void git_url_done(struct git_url *u)
{
    free(u->remote);
    free(u->ref);
    free(u->subdir);
    free(u->checksum);
    *u = (struct git_url){0};
}
