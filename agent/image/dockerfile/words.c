/* words.c - see words.h. */
#include "agent/image/dockerfile/words.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#include "agent/image/dockerfile/pattern.h"
#include "common/buf.h"
#include "common/mem.h"

#define NESTING_MAX        16
#define MATCH_STEPS_MAX    ((size_t)4 << 20)
#define DOCUMENT_BYTES_MAX (16u << 20)
#define SPECIAL_PARAMETERS "@*#?-$!" /* a shell's: they are variables that are never set */

struct expansion {
    const char *at;
    struct words *words;
    size_t bytes_max;
    unsigned depth;
    bool keeps_quotes;
    bool keeps_escapes; /* in a pattern and, as with Docker, in its replacement */
    struct err *e;
};

static int expand_until(struct expansion *x, char end, struct buf *out);

char *words_next(const char **text, char escape)
{
    const char *start = *text + strspn(*text, " \t\r\n"), *at = start;
    char quote = '\0';
    for (; *at != '\0' && (quote != '\0' || strchr(" \t\r\n", *at) == NULL); at++) {
        if (*at == escape && at[1] != '\0' && quote != '\'')
            at++;
        else if (*at == quote)
            quote = '\0';
        else if (quote == '\0' && (*at == '"' || *at == '\''))
            quote = *at;
    }
    *text = at;
    return at > start ? xstrndup(start, (size_t)(at - start)) : NULL;
}

static char *expand_all(struct expansion *x)
{
    const char *text = x->at;
    CLEANUP(buf_done) struct buf out = {0};
    if (expand_until(x, '\0', &out) == 0)
        return xstrdup(buf_str(&out));
    (void)err_wrap(x->e, "failed to process \"%.60s\"", text); /* NULL stands for the code */
    return NULL;
}

char *words_expand(struct words *w, const char *text, struct err *e)
{
    struct expansion x = {.at = text, .words = w, .bytes_max = WORDS_BYTES_MAX, .e = e};
    return expand_all(&x);
}

char *words_expand_document(struct words *w, const char *text, struct err *e)
{
    struct expansion x = {
        .at = text, .words = w, .bytes_max = DOCUMENT_BYTES_MAX, .keeps_quotes = true, .e = e};
    return expand_all(&x);
}

int words_charge(struct words *w, size_t work, struct err *e)
{
    w->work += work;
    if (w->work <= WORDS_WORK_MAX)
        return 0;
    return err_set(e, ERR_LIMIT,
                   "with its variables expanded the Dockerfile is larger than %u MiB; move large "
                   "values into files",
                   WORDS_WORK_MAX >> 20);
}

json_t *words_variables(const json_t *env)
{
    json_t *variables = json_object();
    for (size_t i = 0; i < json_array_size(env); i++) {
        const char *pair = json_string_value(json_array_get(env, i));
        size_t n = pair != NULL ? strcspn(pair, "=") : 0;
        if (n > 0)
            json_object_setn_new(variables, pair, n, json_string(pair + n + (pair[n] == '=')));
    }
    return variables;
}

static char *take_name(struct expansion *x)
{
    const char *start = x->at;
    if (*start != '\0' && strchr(SPECIAL_PARAMETERS, *start) != NULL)
        return xstrndup(x->at++, 1);
    bool is_number = isdigit((unsigned char)*start) != 0;
    while (isdigit((unsigned char)*x->at) ||
           (!is_number && (isalpha((unsigned char)*x->at) || *x->at == '_')))
        x->at++;
    return xstrndup(start, (size_t)(x->at - start));
}

/* NULL: it is not set. */
static const char *value_of(const struct expansion *x, const char *name)
{
    return json_string_value(json_object_get(x->words->variables, name));
}

/* What follows "${NAME" if that is #, % or /. */
static int expand_pattern(struct expansion *x, const char *name, struct buf *out)
{
    char modifier = *x->at++;
    bool is_doubled = *x->at == modifier, kept_escapes = x->keeps_escapes;
    x->at += is_doubled;
    enum pattern_edit edit = is_doubled ? PATTERN_REPLACE_ALL : PATTERN_REPLACE_FIRST;
    if (modifier == '#')
        edit = is_doubled ? PATTERN_CUT_LONGEST_PREFIX : PATTERN_CUT_SHORTEST_PREFIX;
    else if (modifier == '%')
        edit = is_doubled ? PATTERN_CUT_LONGEST_SUFFIX : PATTERN_CUT_SHORTEST_SUFFIX;
    CLEANUP(buf_done) struct buf pattern = {0}, replacement = {0};
    x->keeps_escapes = true;
    int rv = expand_until(x, modifier == '/' ? '/' : '}', &pattern);
    if (rv == 0 && modifier == '/')
        rv = expand_until(x, '}', &replacement);
    x->keeps_escapes = kept_escapes;
    const char *value = value_of(x, name);
    value = value != NULL ? value : "";
    if (rv < 0)
        return rv;
    if ((strlen(value) + 1) * pattern.len > MATCH_STEPS_MAX)
        return err_set(x->e, ERR_LIMIT, "%.60s and its pattern are too long to be matched", name);
    pattern_apply(out, value, edit, buf_str(&pattern), buf_str(&replacement), x->bytes_max);
    return words_charge(x->words, (strlen(value) + 1) * (pattern.len + 1), x->e);
}

/* What follows "${NAME", unless that is the closing brace. */
static int expand_modified(struct expansion *x, const char *name, struct buf *out)
{
    if (*x->at != '\0' && strchr("#%/", *x->at) != NULL)
        return expand_pattern(x, name, out);
    const char *value = value_of(x, name);
    bool has_colon = *x->at == ':';
    x->at += has_colon;
    char modifier = *x->at;
    if (modifier == '\0' || strchr("-+?", modifier) == NULL)
        return err_set(
            x->e, ERR_INVALID,
            "${%.60s must be followed by } or by one of :- - :+ + :? ? # ## %% %%%% / //", name);
    x->at++;
    CLEANUP(buf_done) struct buf word = {0};
    int rv = expand_until(x, '}', &word);
    if (rv < 0)
        return rv;
    bool is_set = value != NULL && (!has_colon || value[0] != '\0');
    if (modifier == '?' && !is_set)
        return err_set(x->e, ERR_INVALID, "%.60s: %.200s", name,
                       word.len > 0 ? buf_str(&word) : "is not allowed to be unset or empty");
    if (modifier == '+')
        buf_adds(out, is_set ? buf_str(&word) : "");
    else
        buf_adds(out, is_set ? value : buf_str(&word));
    return 0;
}

/* What follows a dollar sign. */
static int expand_variable(struct expansion *x, struct buf *out)
{
    bool has_braces = *x->at == '{';
    x->at += has_braces;
    CLEANUP(freep) char *name = take_name(x);
    if (name[0] == '\0' && has_braces)
        return err_set(x->e, ERR_INVALID, "${ must be followed by the name of a variable");
    if (has_braces && *x->at != '}')
        return expand_modified(x, name, out);
    x->at += has_braces;
    const char *value = name[0] != '\0' ? value_of(x, name) : "$";
    if (value == NULL && x->words->unset != NULL && strchr(SPECIAL_PARAMETERS, name[0]) == NULL)
        json_object_set_new(x->words->unset, name, json_null());
    buf_adds(out, value != NULL ? value : "");
    return 0;
}

/* What follows the escape character. */
static void take_escaped(struct expansion *x, struct buf *out)
{
    if (*x->at == '\0')
        return;
    if (x->keeps_escapes)
        buf_adds(out, "\\");
    buf_add(out, x->at++, 1);
}

/* Up to and including `end`, which is a quote, a brace, a slash, or the end of the text. */
static int expand_until(struct expansion *x, char end, struct buf *out)
{
    int rv = 0;
    if (++x->depth > NESTING_MAX)
        return err_set(x->e, ERR_LIMIT, "more than %d levels of nesting", NESTING_MAX);
    while (rv == 0 && *x->at != end && *x->at != '\0') {
        char c = *x->at++, escape = x->words->escape;
        size_t len_before = out->len;
        bool is_special = end != '\'';
        if (is_special && c == '$')
            rv = expand_variable(x, out);
        else if (is_special && c == escape &&
                 (end != '"' || *x->at == '"' || *x->at == '$' || *x->at == escape))
            take_escaped(x, out);
        else if (is_special && !x->keeps_quotes && end != '"' && (c == '"' || c == '\''))
            rv = expand_until(x, c, out);
        else
            buf_add(out, &c, 1);
        if (rv == 0 && out->len > x->bytes_max)
            rv = err_set(x->e, ERR_LIMIT, "it expands to more than %zu bytes", x->bytes_max);
        if (rv == 0)
            rv = words_charge(x->words, out->len - len_before, x->e);
    }
    if (rv == 0 && *x->at != end)
        rv = err_set(x->e, ERR_INVALID, "the closing %c is missing", end);
    x->at += rv == 0 && end != '\0';
    x->depth--;
    return rv;
}
