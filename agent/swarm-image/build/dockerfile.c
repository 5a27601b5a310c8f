/* dockerfile.c - see dockerfile.h. */
#include "agent/swarm-image/build/dockerfile.h"

#include <ctype.h>
#include <stdbool.h>
#include <strings.h>

#include "common/buf.h"
#include "common/mem.h"

#define BLANKS         " \t\r"
#define NAME_CHARS     "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
#define WORD_BYTES_MAX 1024 /* variables fill a word up to here: no image has so long a name */

struct reading {
    const json_t *given;
    json_t *args, *stages, *bases; /* the last two: sets, as keys */
    bool has_stage;
};

/* Adds the next instruction to `line`, its continuations joined; returns what follows it. */
static const char *next_line(const char *at, struct buf *line)
{
    for (bool goes_on = true; goes_on && *at != '\0';) {
        size_t len = strcspn(at, "\n"), n = len;
        char first = at[strspn(at, BLANKS)];
        while (n > 0 && strchr(BLANKS, at[n - 1]) != NULL)
            n--;
        if (n > 0 && first != '#') {
            goes_on = at[n - 1] == '\\';
            buf_add(line, at, n - goes_on);
        }
        at += len + (at[len] != '\0');
    }
    return at;
}

/* `at` is behind the '$' of $A, ${A}, ${A:-else} or ${A:+then}; returns what follows it. */
static const char *add_variable(const struct reading *r, const char *at, struct buf *out)
{
    bool has_braces = *at == '{';
    at += has_braces;
    size_t n = strspn(at, NAME_CHARS), rest = has_braces ? strcspn(at + n, "}") : 0;
    const char *value = json_string_value(json_object_getn(r->args, at, n));
    bool is_set = value != NULL && value[0] != '\0';
    at += n;
    if (rest >= 2 && strncmp(at, is_set ? ":+" : ":-", 2) == 0)
        buf_add(out, at + 2, rest - 2);
    else if (is_set)
        buf_add(out, value, strnlen(value, WORD_BYTES_MAX - out->len));
    return at + rest + (has_braces && at[rest] == '}');
}

/* Without its quotes and with its variables filled in; NULL at the line's end. The caller's. */
static char *next_word(const struct reading *r, const char **line)
{
    struct buf word = {0};
    const char *at = *line + strspn(*line, BLANKS);
    char quote = '\0';
    if (*at == '\0')
        return NULL;
    while (*at != '\0' && (quote != '\0' || strchr(BLANKS, *at) == NULL)) {
        char c = *at++;
        if (c == quote || (quote == '\0' && (c == '"' || c == '\'')))
            quote = quote == '\0' ? c : '\0';
        else if (c == '$' && quote != '\'' && word.len < WORD_BYTES_MAX)
            at = add_variable(r, at, &word);
        else
            buf_add(&word, &c, 1);
    }
    *line = at;
    return buf_steal_str(&word);
}

static char *lower(const char *name)
{
    char *s = xstrdup(name);
    for (char *c = s; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return s;
}

static void add_base(struct reading *r, const char *name)
{
    CLEANUP(freep) char *stage = lower(name);
    bool is_number = name[strspn(name, "0123456789")] == '\0' && strlen(name) < 4;
    if (!is_number && strcmp(name, "scratch") != 0 && json_object_get(r->stages, stage) == NULL)
        json_object_set_new(r->bases, name, json_true());
}

static void read_arg(struct reading *r, const char *line)
{
    for (char *word; (word = next_word(r, &line)) != NULL; free(word)) {
        size_t n = strcspn(word, "=");
        json_t *given = json_object_getn(r->given, word, n);
        if (json_is_string(given))
            json_object_setn(r->args, word, n, given);
        else if (word[n] == '=')
            json_object_setn_new(r->args, word, n, json_string(word + n + 1));
    }
}

static void read_from(struct reading *r, const char *line)
{
    char *image;
    while ((image = next_word(r, &line)) != NULL && strncmp(image, "--", 2) == 0)
        free(image);
    free(next_word(r, &line)); /* AS */
    CLEANUP(freep) char *name = next_word(r, &line);
    if (image != NULL)
        add_base(r, image);
    free(image);
    CLEANUP(freep) char *stage = lower(name != NULL ? name : "");
    json_object_set_new(r->stages, stage, json_true());
    r->has_stage = true;
}

static void read_flags(struct reading *r, const char *line)
{
    char *word;
    for (; (word = next_word(r, &line)) != NULL && strncmp(word, "--", 2) == 0; free(word)) {
        char *from = strstr(word, "from=");
        if (from == NULL || strchr("-=,", from[-1]) == NULL)
            continue;
        from[strcspn(from, ",")] = '\0';
        add_base(r, from + strlen("from="));
    }
    free(word);
}

json_t *dockerfile_bases(const char *text, const json_t *args, const char *target)
{
    struct reading r = {
        .given = args, .args = json_object(), .stages = json_object(), .bases = json_object()};
    CLEANUP(freep) char *last = lower(target != NULL ? target : "");
    if (strncmp(text, "\xef\xbb\xbf", 3) == 0)
        text += 3;
    for (bool is_over = false; !is_over && *text != '\0';) {
        struct buf whole = {0};
        text = next_line(text, &whole);
        const char *line = buf_str(&whole);
        CLEANUP(freep) char *word = next_word(&r, &line);
        const char *verb = word != NULL ? word : "";
        bool is_from = strcasecmp(verb, "FROM") == 0;
        is_over = is_from && last[0] != '\0' && json_object_get(r.stages, last) != NULL;
        if (is_from && !is_over)
            read_from(&r, line);
        else if (strcasecmp(verb, "ARG") == 0 && !r.has_stage)
            read_arg(&r, line);
        else if (strcasecmp(verb, "COPY") == 0 || strcasecmp(verb, "RUN") == 0)
            read_flags(&r, line);
        buf_done(&whole);
    }
    json_t *list = json_array(), *unused;
    const char *name;
    json_object_foreach(r.bases, name, unused) {
        json_array_append_new(list, json_string(name));
    }
    json_decref(r.args);
    json_decref(r.stages);
    json_decref(r.bases);
    return list;
}
