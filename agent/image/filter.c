/* filter.c - see filter.h. */
#include "agent/image/filter.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "agent/image/choice.h"
#include "common/clock.h"
#include "common/mem.h"

/* A moment, or a duration back from now: "24h", "1h30m". */
static int parse_until(const char *s, int64_t now_ns, int64_t *ret, struct err *e)
{
    static const struct {
        char unit;
        int64_t ns;
    } units[] = {{'h', 3600000000000}, {'m', 60000000000}, {'s', 1000000000}};
    int64_t back = 0;
    char *end;
    if (time_parse_query(s, ret))
        return 0;
    for (const char *at = s; *at != '\0'; at = end + 1) {
        long long n = strtoll(at, &end, 10);
        size_t u = 0;
        while (u < ARRAY_SIZE(units) && units[u].unit != *end)
            u++;
        if (end == at || n < 0 || n > 1000000 || u == ARRAY_SIZE(units))
            return err_set(e, ERR_INVALID, "invalid filter 'until=%.40s'", s);
        back += (int64_t)n * units[u].ns;
    }
    *ret = now_ns - back;
    return 0;
}

static int created_of(const struct records *records, const char *name, int64_t *ret, struct err *e)
{
    if (name == NULL)
        return 0;
    const struct image *image = choice_record(records, name, e);
    if (image == NULL)
        return e != NULL ? e->code : ERR_NOT_FOUND;
    *ret = choice_shown(records, image)->config->created_ns;
    return 0;
}

int image_filter_parse(struct image_filter *ret, const char *text, bool prune,
                       const struct records *records, int64_t now_ns, struct err *e)
{
    static const char *const of_list[] = {"before", "dangling", "label", "reference",
                                          "since",  "until",    NULL};
    static const char *const of_prune[] = {"dangling", "label", "label!", "until", NULL};
    *ret = (struct image_filter){.records = records, .dangling = -1};
    const struct filters *f = &ret->given;
    int rv = filters_parse(text, prune ? of_prune : of_list, &ret->given, e);
    if (filters_has(f, "dangling"))
        ret->dangling = strcmp(filters_first(f, "dangling"), "true") == 0;
    if (rv == 0)
        rv = created_of(records, filters_first(f, "before"), &ret->before_ns, e);
    if (rv == 0)
        rv = created_of(records, filters_first(f, "since"), &ret->since_ns, e);
    if (rv == 0)
        rv = parse_until(filters_first(f, "until"), now_ns, &ret->until_ns, e);
    if (rv < 0)
        image_filter_done(ret);
    return rv;
}

void image_filter_done(struct image_filter *f)
{
    filters_done(&f->given);
}

/* Glob match as path.Match does ("*" stops at '/'), of a familiar reference, with or without its
 * tag. */
static bool image_filter_name(const char *pattern, const char *tagged)
{
    CLEANUP(freep) char *familiar = reference_shorten(tagged);
    if (fnmatch(pattern, familiar, FNM_PATHNAME) == 0)
        return true;
    char *slash = strrchr(familiar, '/');
    char *end = strpbrk(slash != NULL ? slash : familiar, ":@");
    if (end != NULL)
        *end = '\0';
    return fnmatch(pattern, familiar, FNM_PATHNAME) == 0;
}

/* "key" or "key=value" among "key=value" texts. */
static bool has_label(char *const *labels, const char *wanted)
{
    size_t n = strlen(wanted);
    for (; labels != NULL && *labels != NULL; labels++)
        if (strcmp(*labels, wanted) == 0 ||
            (strchr(wanted, '=') == NULL && strncmp(*labels, wanted, n) == 0 &&
             (*labels)[n] == '='))
            return true;
    return false;
}

static bool has_name(const struct image *image, const char *pattern)
{
    for (char **t = image->tags; t != NULL && *t != NULL; t++)
        if (image_filter_name(pattern, *t))
            return true;
    for (char **d = image->digests; d != NULL && *d != NULL; d++)
        if (image_filter_name(pattern, *d))
            return true;
    return false;
}

struct subject {
    const struct image *image;
    const struct image_config *config;
};

static bool fits(const void *subject, const char *key, const char *wanted)
{
    const struct subject *i = subject;
    if (strcmp(key, "label") == 0)
        return has_label(i->config->labels, wanted);
    if (strcmp(key, "label!") == 0)
        return !has_label(i->config->labels, wanted);
    if (strcmp(key, "reference") == 0)
        return has_name(i->image, wanted);
    return true; /* the rest is read already */
}

bool image_filter_accepts(const struct image_filter *f, const struct image *image)
{
    const struct image_config *c = choice_shown(f->records, image)->config;
    bool dangling = image->tags == NULL || image->tags[0] == NULL;
    if (f->dangling >= 0 && dangling != (f->dangling == 1))
        return false;
    if (filters_has(&f->given, "before") && c->created_ns >= f->before_ns)
        return false;
    if (filters_has(&f->given, "since") && c->created_ns <= f->since_ns)
        return false;
    if (f->until_ns != 0 && c->created_ns >= f->until_ns)
        return false;
    return filters_match_all(&f->given, fits, &(struct subject){image, c});
}

bool image_filter_shows(const struct image_filter *f, const char *name)
{
    const char *pattern;
    for (size_t i = 0; (pattern = filters_next(&f->given, "reference", &i)) != NULL;)
        if (image_filter_name(pattern, name))
            return true;
    return !filters_has(&f->given, "reference");
}
