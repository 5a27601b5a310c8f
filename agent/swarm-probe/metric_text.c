/* metric_text.c - see metric_text.h. */
#include "agent/swarm-probe/metric_text.h"

#include "common/mem.h"

#define SPACE " \t\r"

struct series {
    struct metric_span labels[METRIC_LABELS_MAX], values[METRIC_LABELS_MAX];
    size_t n;
    double value;
};

static const char *behind_space(const char *at)
{
    return at + strspn(at, SPACE);
}

/* From behind "{" to behind "}"; NULL if it is no list of labels. */
static const char *read_labels(const char *at, struct series *s)
{
    for (at = behind_space(at); *at != '}'; s->n++) {
        size_t len = *at == '"' ? metric_quoted_len(at) : metric_name_len(at);
        if (len == 0 || s->n == METRIC_LABELS_MAX)
            return NULL;
        s->labels[s->n] = (struct metric_span){at, len};
        at = behind_space(at + len);
        if (*at != '=')
            return NULL;
        at = behind_space(at + 1);
        if ((len = metric_quoted_len(at)) == 0)
            return NULL;
        s->values[s->n] = (struct metric_span){at + 1, len - 2};
        at = behind_space(at + len);
        if (*at == ',')
            at = behind_space(at + 1);
        else if (*at != '}')
            return NULL;
    }
    return at + 1;
}

/* From behind the name. What follows the value, a time or an exemplar, is of no use here. */
static bool read_series(const char *at, struct series *s)
{
    char *end;
    s->n = 0;
    at = behind_space(at);
    if (*at == '{' && (at = read_labels(at + 1, s)) == NULL)
        return false;
    s->value = strtod(at, &end);
    return end != at && strchr(SPACE, *end) != NULL; /* or the NUL */
}

static bool is_selected(const struct metric_selector *selector, const struct series *s)
{
    for (size_t i = 0; i < selector->n_matchers; i++) {
        struct metric_span value = {"", 0};
        for (size_t k = 0; k < s->n; k++)
            if (metric_span_equal(s->labels[k], selector->matchers[i].label))
                value = s->values[k];
        if (!metric_matches(&selector->matchers[i], value))
            return false;
    }
    return true;
}

/* True if some selector asks for it. */
static bool note_name(struct metric_text *t, struct metric_span name)
{
    bool is_wanted = false;
    for (size_t i = 0; i < t->expr->n_selectors; i++)
        if (metric_span_equal(t->expr->selectors[i].name, name))
            t->tallies[i].is_known = is_wanted = true;
    return is_wanted;
}

static int read_line(struct metric_text *t, struct err *e)
{
    static const char type[] = "# TYPE ";
    struct series s;
    const char *at = behind_space(t->line);
    if (strncmp(at, type, strlen(type)) == 0)
        (void)note_name(
            t, (struct metric_span){at + strlen(type), metric_name_len(at + strlen(type))});
    if (*at == '\0' || *at == '#' ||
        strncmp(at, "{\"", 2) == 0) /* a name that nobody can ask for */
        return 0;
    struct metric_span name = {at, metric_name_len(at)};
    bool has_name = name.len > 0 && at[name.len] != '\0' && strchr(" \t{", at[name.len]) != NULL;
    if (has_name && !note_name(t, name))
        return 0;
    if (!has_name || t->is_cut || !read_series(at + name.len, &s))
        return err_set(e, ERR_CORRUPT, "line %zu is %s: %.80s", t->n_lines,
                       t->is_cut ? "too long" : "not Prometheus' text format", at);
    const struct metric_tally one = {.count = 1, .sum = s.value, .min = s.value, .max = s.value};
    for (size_t i = 0; i < t->expr->n_selectors; i++)
        if (metric_span_equal(t->expr->selectors[i].name, name) &&
            is_selected(&t->expr->selectors[i], &s))
            metric_tally_add(&t->tallies[i], &one);
    return 0;
}

int metric_text_feed(struct metric_text *t, const char *p, size_t n, struct err *e)
{
    for (size_t i = 0; i < n; i++) {
        if (p[i] == '\n' && metric_text_end(t, e) < 0)
            return ERR_CORRUPT;
        if (p[i] == '\n')
            continue;
        if (t->len < METRIC_LINE_MAX)
            t->line[t->len++] = p[i] != '\0' ? p[i] : '?';
        else
            t->is_cut = true;
    }
    return 0;
}

int metric_text_end(struct metric_text *t, struct err *e)
{
    t->line[t->len] = '\0';
    t->n_lines++;
    int rv = read_line(t, e);
    t->len = 0;
    t->is_cut = false;
    return rv;
}
