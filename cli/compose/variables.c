/* variables.c - see variables.h. */
#include "cli/compose/variables.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/utf8.h"

#define NESTING_MAX      16
#define DOTENV_BYTES_MAX ((size_t)4 << 20) /* all values together, filled in */

struct filling {
    const char *at;
    const json_t *variables;
    json_t *unset;
    size_t bytes_max;
    struct buf out;
};

static int fill(struct filling *f, int depth, bool wanted, struct err *e);

static size_t name_length(const char *s)
{
    size_t n = 0;
    while (s[n] == '_' || isalpha((unsigned char)s[n]) || (n > 0 && isdigit((unsigned char)s[n])))
        n++;
    return n;
}

static int put(struct filling *f, const char *p, size_t n, struct err *e)
{
    if (n > f->bytes_max - f->out.len)
        return err_set(e, ERR_INVALID, "too large with its variables filled in");
    buf_add(&f->out, p, n);
    return 0;
}

static int malformed(struct err *e)
{
    return err_set(e, ERR_INVALID,
                   "a $ that begins no variable: write $NAME, ${NAME}, ${NAME:-default}, "
                   "${NAME:?message} or ${NAME:+other}, and $$ for a dollar");
}

/* From behind the name in "${NAME:-word}" to behind the brace. */
static int fill_choice(struct filling *f, const char *name, const char *value, int depth,
                       bool wanted, struct err *e)
{
    bool colon = *f->at == ':', has = value != NULL && (!colon || value[0] != '\0');
    char sign = f->at[colon];
    if (sign != '-' && sign != '?' && sign != '+')
        return malformed(e);
    f->at += colon + 1;
    size_t word = f->out.len;
    if (fill(f, depth + 1, wanted && has == (sign == '+'), e) < 0)
        return ERR_INVALID;
    if (!wanted || sign == '+')
        return 0;
    if (!has && sign == '?')
        return err_set(e, ERR_INVALID, "required variable %s is missing a value%s%s", name,
                       f->out.len > word ? ": " : "", buf_str(&f->out) + word);
    return has ? put(f, value, strlen(value), e) : 0;
}

/* From behind the dollar. */
static int fill_variable(struct filling *f, int depth, bool wanted, struct err *e)
{
    bool braced = *f->at == '{';
    size_t n = name_length(f->at + braced);
    if (n == 0)
        return malformed(e);
    CLEANUP(freep) char *name = xstrndup(f->at + braced, n);
    const char *value = json_string_value(json_object_get(f->variables, name));
    f->at += braced + n;
    if (braced && *f->at != '}')
        return fill_choice(f, name, value, depth, wanted, e);
    f->at += braced;
    if (wanted && value == NULL && f->unset != NULL)
        json_object_set_new(f->unset, name, json_true());
    return wanted && value != NULL ? put(f, value, strlen(value), e) : 0;
}

/* To the end of the text or, inside a variable, to behind its closing brace. What is not `wanted`
 * is only stepped over. */
static int fill(struct filling *f, int depth, bool wanted, struct err *e)
{
    if (depth > NESTING_MAX)
        return err_set(e, ERR_INVALID, "variables are nested deeper than %d", NESTING_MAX);
    while (*f->at != '\0') {
        const char *c = f->at++;
        int rv;
        if (*c == '}' && depth > 0)
            return 0;
        if (*c == '$' && *f->at != '$') {
            rv = fill_variable(f, depth, wanted, e);
        } else {
            f->at += *c == '$';
            rv = wanted ? put(f, c, 1, e) : 0;
        }
        if (rv < 0)
            return rv;
    }
    return depth > 0 ? err_set(e, ERR_INVALID, "a ${ lacks its }") : 0;
}

int variables_fill(const char *text, const json_t *variables, size_t bytes_max, json_t *unset,
                   char **ret, struct err *e)
{
    struct filling f = {.at = text, .variables = variables, .unset = unset, .bytes_max = bytes_max};
    int rv = fill(&f, 0, true, e);
    if (rv == 0)
        *ret = buf_steal_str(&f.out);
    buf_done(&f.out);
    return rv;
}

/* ---- .env ---- */

static const char *skip_blanks(const char *s)
{
    return s + strspn(s, " \t\r");
}

/* The value at *at, as a text for variables_fill(); NULL if its quote does not end. Moves *at. */
static char *dotenv_value(const char **at)
{
    struct buf b = {0};
    const char *s = skip_blanks(*at);
    char quote = *s;
    if (quote != '"' && quote != '\'') {
        size_t n = 0;
        while (s[n] != '\0' && s[n] != '\n' &&
               (s[n] != '#' || !isblank((unsigned char)*(s + n - 1))))
            n++;
        *at = s + n;
        while (n > 0 && isspace((unsigned char)s[n - 1]))
            n--;
        return xstrndup(s, n);
    }
    for (s++; *s != quote; s++) {
        if (*s == '\0') {
            buf_done(&b);
            return NULL;
        }
        bool escaped =
            quote == '"' && *s == '\\' && s[1] != '\0' && strchr("nt\"\\$", s[1]) != NULL;
        s += escaped;
        if (*s == '$' && (escaped || quote == '\''))
            buf_adds(&b, "$");
        buf_add(&b, escaped && *s == 'n' ? "\n" : escaped && *s == 't' ? "\t" : s, 1);
    }
    *at = s + 1;
    return buf_steal_str(&b);
}

/* One NAME=VALUE. `given` are the variables that were there before the file. */
static int dotenv_entry(const char **at, json_t *variables, const json_t *given, size_t *room,
                        struct err *e)
{
    const char *s = *at;
    if (strncmp(s, "export ", strlen("export ")) == 0)
        s = skip_blanks(s + strlen("export "));
    CLEANUP(freep) char *name = xstrndup(s, strcspn(s, "= \t\r\n"));
    CLEANUP(freep) char *written = NULL, *value = NULL;
    s = skip_blanks(s + strlen(name));
    if (*s == '=') {
        s++;
        written = dotenv_value(&s);
        if (written == NULL)
            return err_set(e, ERR_INVALID, "a quote does not end");
        s = skip_blanks(s);
    }
    if (name[0] == '\0' || (*s != '\0' && *s != '\n' && *s != '#'))
        return err_set(e, ERR_INVALID, "NAME=VALUE is expected");
    *at = s;
    if (written == NULL || json_object_get(given, name) != NULL)
        return 0;
    if (variables_fill(written, variables, *room, NULL, &value, e) < 0)
        return ERR_INVALID;
    *room -= strlen(value);
    json_object_set_new(variables, name, json_string(value));
    return 0;
}

int variables_read_dotenv(json_t *variables, const char *file, const char *text, struct err *e)
{
    CLEANUP(json_decrefp) json_t *given = json_copy(variables);
    size_t room = DOTENV_BYTES_MAX;
    if (!utf8_is_whole(text))
        return err_set(e, ERR_INVALID, "%s is no UTF-8", file);
    for (const char *at = text; *(at += strspn(at, " \t\r\n")) != '\0'; at += strcspn(at, "\n")) {
        const char *begin = at;
        if (*at == '#' || dotenv_entry(&at, variables, given, &room, e) == 0)
            continue;
        int line = 1;
        for (const char *s = text; s < begin; s++)
            line += *s == '\n';
        (void)err_wrap(e, "%s:%d", file, line);
        return ERR_INVALID;
    }
    return 0;
}
