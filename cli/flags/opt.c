/* opt.c - see opt.h. */
#include "cli/flags/opt.h"

#include <assert.h>
#include <string.h>

#include "common/mem.h"
#include "common/text/near_miss.h"
#include "common/text/units.h"

struct opt_value {
    const struct flag *flag;
    char *text;
};

static bool is_named(const char *word, size_t n, const char *name)
{
    return strlen(name) == n && strncmp(name, word, n) == 0;
}

static const struct flag *find_long(const struct flag *const *tables, const char *name, size_t n)
{
    for (; *tables != NULL; tables++)
        for (const struct flag *f = *tables; f->name != NULL; f++)
            if (is_named(name, n, f->name))
                return f;
    return NULL;
}

static const struct flag *find_short(const struct flag *const *tables, char c)
{
    for (; *tables != NULL; tables++)
        for (const struct flag *f = *tables; f->name != NULL; f++)
            if (f->shorthand == c)
                return f;
    return NULL;
}

static int add_value(struct opts *o, const struct flag *f, const char *text, struct err *e)
{
    bool b;
    if (f->kind == FLAG_SWITCH && units_parse_bool(text, &b, e) < 0)
        return err_wrap(e, "--%s", f->name);
    o->values = xreallocarray(o->values, o->n_values + 1, sizeof(*o->values));
    o->values[o->n_values++] = (struct opt_value){.flag = f, .text = xstrdup(text)};
    return 0;
}

/* For the first `n` bytes of `name`. `service update` has --env-add where `create` has --env. */
static struct suggestion suggest_flag(const struct flag *const *tables, const char *name, size_t n)
{
    CLEANUP(freep) char *word = xstrndup(name, n);
    const char *dash = strrchr(word, '-');
    struct suggestion s = {.word = word};
    if (dash != NULL && strcmp(dash, "-add") == 0 &&
        find_long(tables, word, (size_t)(dash - word)) != NULL)
        word[dash - word] = '\0';
    for (; *tables != NULL; tables++)
        for (const struct flag *f = *tables; f->name != NULL; f++)
            suggestion_offer_longer(&s, "--", f->name);
    s.word = NULL;
    return s;
}

/* A command that has --json but no templates also takes docker's spelling, `--format json`. */
static int add_json_format(struct opts *o, const char *format, struct err *e)
{
    if (strcmp(format, "json") != 0)
        return err_set(e, ERR_INVALID, "--format: this command has only the format json");
    return add_value(o, find_long(o->tables, "json", strlen("json")), "true", e);
}

/* "--name", "--name=value" or "--name value". *i moves past a value of its own. */
static int parse_long(struct opts *o, int argc, char **argv, int *i, struct err *e)
{
    const char *name = argv[*i] + 2;
    const char *equals = strchr(name, '=');
    size_t n = equals != NULL ? (size_t)(equals - name) : strlen(name);
    const struct flag *f = find_long(o->tables, name, n);
    if (f == NULL && is_named(name, n, "out")) /* as `client-cert create` was released */
        f = find_long(o->tables, "output", strlen("output"));
    if (f == NULL && is_named(name, n, "format") && opts_has_flag(o, "json")) {
        if (equals != NULL)
            return add_json_format(o, equals + 1, e);
        return add_json_format(o, *i + 1 < argc ? argv[++*i] : "", e);
    }
    if (f == NULL)
        return err_set(e, ERR_INVALID, "unknown flag: --%.*s%s", (int)n, name,
                       suggest_flag(o->tables, name, n).text);
    if (equals != NULL)
        return add_value(o, f, equals + 1, e);
    if (f->kind == FLAG_SWITCH)
        return add_value(o, f, "true", e);
    if (*i + 1 >= argc)
        return err_set(e, ERR_INVALID, "flag needs an argument: --%s", f->name);
    return add_value(o, f, argv[++*i], e);
}

/* "-dq", "-nweb", "-n=web", "-n web". */
static int parse_shorts(struct opts *o, int argc, char **argv, int *i, struct err *e)
{
    for (const char *p = argv[*i] + 1; *p != '\0'; p++) {
        const struct flag *f = find_short(o->tables, *p);
        const char *name = argv[*i] + 1; /* it may be a long flag with one dash */
        if (f == NULL)
            return err_set(e, ERR_INVALID, "unknown shorthand flag: '%c' in %s%s", *p, argv[*i],
                           suggest_flag(o->tables, name, strcspn(name, "=")).text);
        if (p[1] == '=')
            return add_value(o, f, p + 2, e);
        if (f->kind != FLAG_SWITCH) {
            if (p[1] != '\0')
                return add_value(o, f, p + 1, e);
            if (*i + 1 >= argc)
                return err_set(e, ERR_INVALID, "flag needs an argument: '%c' in %s", *p, argv[*i]);
            return add_value(o, f, argv[++*i], e);
        }
        int rv = add_value(o, f, "true", e);
        if (rv < 0)
            return rv;
    }
    return 0;
}

int opts_parse(struct opts *o, const struct flag *const *tables, bool stop_at_arg, int argc,
               char **argv, struct err *e)
{
    *o = (struct opts){.tables = tables, .args = xcalloc((size_t)argc + 1, sizeof(char *))};
    bool flags_over = false;
    for (int i = 0; i < argc; i++) {
        const char *a = argv[i];
        int rv = 0;
        if (flags_over || a[0] != '-' || a[1] == '\0') { /* "-" alone means stdin */
            o->args[o->n_args++] = argv[i];
            flags_over = flags_over || stop_at_arg;
        } else if (strcmp(a, "--") == 0) {
            flags_over = true;
        } else if (a[1] == '-') {
            rv = parse_long(o, argc, argv, &i, e);
        } else {
            rv = parse_shorts(o, argc, argv, &i, e);
        }
        if (rv < 0) {
            opts_done(o);
            return rv;
        }
    }
    return 0;
}

void opts_done(struct opts *o)
{
    for (size_t i = 0; i < o->n_values; i++)
        free(o->values[i].text);
    free(o->values);
    free(o->args);
    *o = (struct opts){0};
}

static const struct flag *must_find(const struct opts *o, const char *name)
{
    const struct flag *f = find_long(o->tables, name, strlen(name));
    assert(f != NULL);
    return f;
}

static const char *last_value(const struct opts *o, const struct flag *f)
{
    for (size_t i = o->n_values; i > 0; i--)
        if (o->values[i - 1].flag == f)
            return o->values[i - 1].text;
    return NULL;
}

bool opts_is_set(const struct opts *o, const char *name)
{
    return last_value(o, must_find(o, name)) != NULL;
}

bool opts_switch(const struct opts *o, const char *name)
{
    const struct flag *f = must_find(o, name);
    assert(f->kind == FLAG_SWITCH);
    bool b = false;
    const char *text = last_value(o, f);
    if (text == NULL)
        text = f->def;
    if (text != NULL)
        (void)units_parse_bool(text, &b, NULL); /* was checked when it was added */
    return b;
}

const char *opts_text(const struct opts *o, const char *name)
{
    const struct flag *f = must_find(o, name);
    assert(f->kind == FLAG_TEXT);
    const char *text = last_value(o, f);
    return text != NULL ? text : f->def;
}

const char *opts_text_or_empty(const struct opts *o, const char *name)
{
    const char *s = opts_text(o, name);
    return s != NULL ? s : "";
}

const char *opts_next(const struct opts *o, const char *name, size_t *it)
{
    const struct flag *f = must_find(o, name);
    while (*it < o->n_values) {
        const struct opt_value *v = &o->values[(*it)++];
        if (v->flag == f)
            return v->text;
    }
    return NULL;
}

bool opts_has_flag(const struct opts *o, const char *name)
{
    return find_long(o->tables, name, strlen(name)) != NULL;
}

#define HELP_COLUMN 36
#define HELP_WIDTH  100 /* where the help texts are broken */

static int compare_names(const void *pa, const void *pb)
{
    return strcmp((*(const struct flag *const *)pa)->name, (*(const struct flag *const *)pb)->name);
}

/* `text`, broken between words, its further lines below its first. */
static void add_broken(struct buf *out, const char *text)
{
    size_t room = HELP_WIDTH - HELP_COLUMN;
    while (strlen(text) > room) {
        size_t n = room;
        while (n > 0 && text[n] != ' ')
            n--;
        if (n == 0)
            break; /* a word longer than a line: then it is */
        buf_addf(out, "%.*s\n%*s", (int)n, text, HELP_COLUMN, "");
        text += n + 1;
    }
    buf_addf(out, "%s\n", text);
}

static void add_usage(struct buf *out, const struct flag *f)
{
    size_t start = out->len;
    if (f->shorthand != 0)
        buf_addf(out, "  -%c, --%s", f->shorthand, f->name);
    else
        buf_addf(out, "      --%s", f->name);
    if (f->kind != FLAG_SWITCH)
        buf_addf(out, " %s", f->arg != NULL ? f->arg : "string");
    size_t width = out->len - start;
    buf_addf(out, "%*s", width < HELP_COLUMN ? (int)(HELP_COLUMN - width) : 2, "");
    add_broken(out, f->help);
}

void opts_usage(struct buf *out, const struct flag *const *tables)
{
    const struct flag **sorted = NULL;
    size_t n = 0;
    for (; *tables != NULL; tables++) {
        for (const struct flag *f = *tables; f->name != NULL; f++) {
            sorted = xreallocarray(sorted, n + 1, sizeof(*sorted));
            sorted[n++] = f;
        }
    }
    if (n > 1)
        qsort(sorted, n, sizeof(*sorted), compare_names);
    for (size_t i = 0; i < n; i++)
        add_usage(out, sorted[i]);
    free(sorted);
}
