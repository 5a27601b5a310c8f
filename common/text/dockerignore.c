/* dockerignore.c - see dockerignore.h.
 *
 * A pattern is matched by carrying the set of offsets in the path that it can have reached, so the
 * time is at most the product of the two lengths. */
#include "common/text/dockerignore.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>

#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/path.h"
#include "common/text/utf16.h"
#include "common/utf8.h"

#define PATTERN_BYTES_MAX 4096
#define WILDCARDS         "*?[\\"

struct dockerignore {
    char **patterns;
    size_t len;
};

static int add_pattern(struct dockerignore *d, const char *text, size_t len, struct err *e);
static bool matches(const char *pattern, const char *path);

int dockerignore_parse(struct dockerignore **ret, const char *text, size_t len, struct err *e)
{
    CLEANUP(buf_done) struct buf plain = {0};
    CLEANUP(dockerignore_freep) struct dockerignore *d = NULL;
    if (len > DOCKERIGNORE_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "the file is larger than %u bytes", DOCKERIGNORE_BYTES_MAX);
    if (len > 0 && !utf16_to_utf8(text, len, &plain))
        buf_add(&plain, text, len);
    const char *at = buf_str(&plain);
    if (strlen(at) != plain.len)
        return err_set(e, ERR_INVALID, "the file has a NUL byte; save it as UTF-8 text");
    (void)dockerignore_new(&d, NULL, e); /* cannot fail without patterns */
    if (strncmp(at, "\xef\xbb\xbf", 3) == 0)
        at += 3;
    const char *line_end = strchr(at, '\n') != NULL ? "\n" : "\r";
    for (unsigned line = 1; *at != '\0'; line++) {
        size_t n = strcspn(at, line_end);
        int rv = at[0] == '#' ? 0 : add_pattern(d, at, n, e);
        if (rv < 0) {
            (void)err_wrap(e, "line %u", line); /* `e` may be NULL */
            return rv;
        }
        at += n + (at[n] != '\0');
    }
    *ret = STEAL(d);
    return 0;
}

int dockerignore_new(struct dockerignore **ret, char *const *patterns, struct err *e)
{
    CLEANUP(dockerignore_freep) struct dockerignore *d = xcalloc(1, sizeof(*d));
    d->patterns = xcalloc(1, sizeof(*d->patterns));
    for (; patterns != NULL && *patterns != NULL; patterns++) {
        int rv = add_pattern(d, *patterns, strlen(*patterns), e);
        if (rv < 0)
            return rv;
    }
    *ret = STEAL(d);
    return 0;
}

void dockerignore_free(struct dockerignore *d)
{
    if (d != NULL)
        strv_free(d->patterns);
    free(d);
}

void dockerignore_freep(struct dockerignore **d)
{
    dockerignore_free(*d);
}

char *const *dockerignore_patterns(const struct dockerignore *d)
{
    return d->patterns;
}

bool dockerignore_excludes(const struct dockerignore *d, const char *path)
{
    if (d == NULL || path[0] == '\0' || strcmp(path, ".") == 0)
        return false;
    for (size_t i = d->len; i-- > 0;) {
        bool includes = d->patterns[i][0] == '!';
        if (matches(d->patterns[i] + includes, path))
            return !includes;
    }
    return false;
}

bool dockerignore_may_include_below(const struct dockerignore *d, const char *path)
{
    size_t len = strlen(path);
    for (size_t i = 0; d != NULL && i < d->len; i++) {
        if (d->patterns[i][0] != '!')
            continue;
        const char *pattern = d->patterns[i] + 1;
        size_t plain = strcspn(pattern, WILDCARDS);
        if (strncmp(pattern, path, plain < len ? plain : len) != 0)
            continue;
        if (plain > len ? pattern[len] == '/'
                        : strchr(pattern + plain, '/') != NULL || strstr(pattern, "**") != NULL)
            return true;
    }
    return false;
}

/* ---------------------------------------------------------------- one pattern */

/* Moves *s past one character and returns its bytes as a number that sorts like the character. */
static uint32_t take_character(const char **s)
{
    size_t n = utf8_char(*s, strnlen(*s, 4));
    uint32_t value = 0;
    for (size_t i = 0; i < (n > 0 ? n : 1); i++)
        value = value << 8 | (unsigned char)*(*s)++;
    return value;
}

static uint32_t take_escaped_character(const char **s)
{
    *s += (*s)[0] == '\\' && (*s)[1] != '\0';
    return take_character(s);
}

/* Reads the class whose bracket `at` follows. Returns its end, or NULL if it has none. */
static const char *read_class(const char *at, uint32_t character, bool *ret_has)
{
    bool is_negated = *at == '^', has = false;
    at += is_negated;
    do {
        if (*at == '\0')
            return NULL;
        uint32_t low = take_escaped_character(&at), high = low;
        if (at[0] == '-' && at[1] != ']' && at[1] != '\0') {
            at++;
            high = take_escaped_character(&at);
        }
        has = has || (low <= character && character <= high);
    } while (*at != ']');
    *ret_has = has != is_negated;
    return at + 1;
}

static bool has_open_class(const char *at)
{
    bool unused;
    while (at != NULL && *at != '\0') {
        if (*at == '[')
            at = read_class(at + 1, 0, &unused);
        else
            (void)take_escaped_character(&at); /* skipped */
    }
    return at == NULL;
}

static void trim(const char **text, size_t *len)
{
    for (; *len > 0 && isspace((unsigned char)**text); --*len)
        ++*text;
    while (*len > 0 && isspace((unsigned char)(*text)[*len - 1]))
        --*len;
}

static int add_pattern(struct dockerignore *d, const char *text, size_t len, struct err *e)
{
    trim(&text, &len);
    if (len == 0)
        return 0;
    if (len > PATTERN_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "a pattern is longer than %d bytes", PATTERN_BYTES_MAX);
    bool includes = text[0] == '!';
    text += includes;
    len -= includes;
    trim(&text, &len);
    if (len == 0)
        return err_set(e, ERR_INVALID, "\"!\" must be followed by a pattern");
    CLEANUP(freep) char *written = xstrndup(text, len);
    CLEANUP(freep) char *clean = path_clean(written);
    if (has_open_class(clean))
        return err_set(e, ERR_INVALID, "a pattern has [ without ]; write \\[ for a plain bracket");
    /* The root and what is outside the context match nothing. */
    if (clean[1] == '\0' || strncmp(written, "../", 3) == 0)
        return 0;
    d->patterns = xreallocarray(d->patterns, d->len + 2, sizeof(*d->patterns));
    d->patterns[d->len++] = xasprintf("%s%s", includes ? "!" : "", clean + 1);
    d->patterns[d->len] = NULL;
    return 0;
}

/* Applies the `*` or `**` at `token` to the offsets that are `reached`. Returns its end. */
static const char *match_stars(const char *token, bool is_first, const char *path, size_t len,
                               bool *reached)
{
    if (token[1] != '*') {
        for (size_t i = 0; i < len; i++)
            reached[i + 1] = reached[i + 1] || (reached[i] && path[i] != '/');
        return token + 1;
    }
    const char *end = token + (token[2] == '/' ? 3 : 2);
    /* As with Docker, "**.log" matches any name with that end, at any depth. */
    bool is_any_text =
        *end == '\0' || (is_first && token[2] != '/' && strpbrk(end, WILDCARDS) == NULL);
    bool has_begun = false;
    for (size_t i = 0; i <= len; i++) {
        bool was_reached = reached[i];
        reached[i] = was_reached || (has_begun && (is_any_text || path[i - 1] == '/'));
        has_begun = has_begun || was_reached;
    }
    return end;
}

/* The same for a token that matches one character. NULL if no offset is left. */
static const char *match_character(const char *token, const char *path, size_t len, bool *reached)
{
    const char *end = token;
    uint32_t plain = take_escaped_character(&end);
    bool is_alive = false;
    reached[len] = false;
    for (size_t i = len; i-- > 0;) {
        if (!reached[i])
            continue;
        const char *next = path + i;
        uint32_t character = take_character(&next);
        bool fits = *token == '?' ? character != '/' : character == plain;
        if (*token == '[')
            end = read_class(token + 1, character, &fits);
        reached[i] = false;
        reached[next - path] = reached[next - path] || fits;
        is_alive = is_alive || fits;
    }
    return is_alive ? end : NULL;
}

/* Does it match `path` or a directory above it? */
static bool matches(const char *pattern, const char *path)
{
    size_t plain = strcspn(pattern, WILDCARDS);
    if (strncmp(pattern, path, plain) != 0)
        return false;
    path += plain;
    if (pattern[plain] == '\0')
        return *path == '\0' || *path == '/';
    size_t len = strlen(path);
    CLEANUP(freep) bool *reached = xcalloc(len + 1, sizeof(*reached));
    reached[0] = true;
    for (const char *token = pattern + plain; *token != '\0';) {
        token = *token == '*' ? match_stars(token, token == pattern, path, len, reached)
                              : match_character(token, path, len, reached);
        if (token == NULL)
            return false;
    }
    for (size_t i = 0; i <= len; i++)
        if (reached[i] && (i == len || path[i] == '/'))
            return true;
    return false;
}
