/* pattern.c - see pattern.h. */
#include "agent/image/dockerfile/pattern.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "common/mem.h"

#define NO_MATCH SIZE_MAX

enum { ANY_TEXT = -1, ANY_CHARACTER = -2 }; /* other tokens are bytes */

static bool begins_character(const char *s)
{
    return ((unsigned char)*s & 0xc0) != 0x80;
}

static size_t next_character(const char *value, size_t at)
{
    do
        at++;
    while (!begins_character(value + at));
    return at;
}

static size_t read_tokens(const char *pattern, int *ret)
{
    size_t n = 0;
    for (const char *s = pattern; *s != '\0'; s++) {
        if (*s == '\\' && s[1] != '\0')
            ret[n++] = (unsigned char)*++s;
        else
            ret[n++] = *s == '*' ? ANY_TEXT : *s == '?' ? ANY_CHARACTER : (unsigned char)*s;
    }
    return n;
}

/* From the ends of the matches of a pattern to those of `token` followed by that pattern. */
static void prepend(int token, const char *value, size_t len, bool prefers_short, size_t *ends)
{
    if (token == ANY_TEXT) {
        for (size_t i = len; i-- > 0;)
            if (ends[i] == NO_MATCH ||
                (ends[i + 1] != NO_MATCH && (ends[i + 1] < ends[i]) == prefers_short))
                ends[i] = ends[i + 1];
        return;
    }
    for (size_t i = 0; i < len; i++) {
        if (token == ANY_CHARACTER)
            ends[i] = begins_character(value + i) ? ends[next_character(value, i)] : NO_MATCH;
        else
            ends[i] = (unsigned char)value[i] == token ? ends[i + 1] : NO_MATCH;
    }
    ends[len] = NO_MATCH;
}

static bool cuts_suffix(enum pattern_edit edit)
{
    return edit == PATTERN_CUT_SHORTEST_SUFFIX || edit == PATTERN_CUT_LONGEST_SUFFIX;
}

/* For each offset of `value`, its length included: where the match that begins there ends. */
static size_t *find_ends(const char *value, enum pattern_edit edit, const char *pattern)
{
    size_t len = strlen(value), *ends = xcalloc(len + 1, sizeof(*ends));
    CLEANUP(freep) int *tokens = xcalloc(strlen(pattern) + 1, sizeof(*tokens));
    for (size_t i = 0; i <= len; i++)
        ends[i] = (cuts_suffix(edit) ? i == len : begins_character(value + i)) ? i : NO_MATCH;
    for (size_t n = read_tokens(pattern, tokens); n > 0; n--)
        prepend(tokens[n - 1], value, len, edit == PATTERN_CUT_SHORTEST_PREFIX, ends);
    for (size_t i = 0; i < len; i++)
        if (!begins_character(value + i))
            ends[i] = NO_MATCH;
    return ends;
}

static size_t suffix_start(const size_t *ends, size_t len, enum pattern_edit edit)
{
    for (size_t i = 0; i <= len; i++) {
        size_t start = edit == PATTERN_CUT_LONGEST_SUFFIX ? i : len - i;
        if (ends[start] != NO_MATCH)
            return start;
    }
    return len;
}

void pattern_apply(struct buf *out, const char *value, enum pattern_edit edit, const char *pattern,
                   const char *replacement, size_t bytes_max)
{
    CLEANUP(freep) size_t *ends = find_ends(value, edit, pattern);
    size_t len = strlen(value), copied = 0;
    if (cuts_suffix(edit)) {
        buf_add(out, value, suffix_start(ends, len, edit));
        return;
    }
    if (edit == PATTERN_CUT_SHORTEST_PREFIX || edit == PATTERN_CUT_LONGEST_PREFIX) {
        buf_adds(out, value + (ends[0] != NO_MATCH ? ends[0] : 0));
        return;
    }
    for (size_t at = 0; at <= len && out->len <= bytes_max; at++) {
        /* An empty match right after another one does not count. */
        if (at < copied || ends[at] == NO_MATCH || (at > 0 && ends[at] == copied))
            continue;
        buf_add(out, value + copied, at - copied);
        buf_adds(out, replacement);
        copied = ends[at];
        if (edit == PATTERN_REPLACE_FIRST)
            break;
    }
    buf_adds(out, value + copied);
}
