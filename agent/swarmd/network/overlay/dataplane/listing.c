/* listing.c - see listing.h. */
#include "agent/swarmd/network/overlay/dataplane/listing.h"

#include <assert.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"

void listing_done(struct listing *l)
{
    buf_done(&l->text);
    free(l->lines);
    *l = (struct listing){0};
}

/* ---------------------------------------------------------------- lines */

void listing_begin(struct listing *l)
{
    l->lines = xgrow(l->lines, l->n, &l->cap, sizeof(*l->lines));
    l->lines[l->n++] = (struct listing_line){.name = l->text.len};
}

void listing_value(struct listing *l)
{
    buf_add(&l->text, "", 1);
    l->lines[l->n - 1].value = l->text.len;
}

void listing_end(struct listing *l)
{
    assert(l->lines[l->n - 1].value != 0);
    buf_add(&l->text, "", 1);
}

void listing_add(struct listing *l, const char *name, const char *value, ...)
{
    va_list ap;
    va_start(ap, value);
    CLEANUP(freep) char *text = xvasprintf(value, ap);
    va_end(ap);
    listing_begin(l);
    buf_adds(&l->text, name);
    listing_value(l);
    buf_adds(&l->text, text);
    listing_end(l);
}

/* ---------------------------------------------------------------- comparing */

static const char *name_of(const struct listing *l, size_t i)
{
    return (const char *)l->text.data + l->lines[i].name;
}

static const char *value_of(const struct listing *l, size_t i)
{
    return (const char *)l->text.data + l->lines[i].value;
}

static int compare_lines(const void *pa, const void *pb, void *arg)
{
    const struct listing_line *a = pa, *b = pb;
    const char *text = arg;
    int order = strcmp(text + a->name, text + b->name);
    return order != 0 ? order : strcmp(text + a->value, text + b->value);
}

static void sort(struct listing *l)
{
    if (l->n > 0)
        qsort_r(l->lines, l->n, sizeof(*l->lines), compare_lines, l->text.data);
}

/* Which of the two comes first: below 0, `before`'s line `b`. */
static int compare_across(const struct listing *before, size_t b, const struct listing *after,
                          size_t a)
{
    if (b == before->n || a == after->n)
        return (b == before->n) - (a == after->n);
    int order = strcmp(name_of(before, b), name_of(after, a));
    return order != 0 ? order : strcmp(value_of(before, b), value_of(after, a));
}

/* One that was there and one that is there, under the same name, are one change. */
static bool joins(struct listing_change *last, const struct listing_change *c)
{
    if (last->name == NULL || strcmp(last->name, c->name) != 0 ||
        (last->before != NULL) == (c->before != NULL) ||
        (last->after != NULL) == (c->after != NULL))
        return false;
    last->before = last->before != NULL ? last->before : c->before;
    last->after = last->after != NULL ? last->after : c->after;
    return true;
}

size_t listing_compare(struct listing *before, struct listing *after, struct listing_change *ret,
                       size_t max)
{
    struct listing_change last = {0};
    size_t n = 0;
    sort(before);
    sort(after);
    for (size_t b = 0, a = 0; b < before->n || a < after->n;) {
        int order = compare_across(before, b, after, a);
        struct listing_change c = {0};
        if (order < 0)
            c = (struct listing_change){name_of(before, b), value_of(before, b), NULL};
        else if (order > 0)
            c = (struct listing_change){name_of(after, a), NULL, value_of(after, a)};
        b += order <= 0;
        a += order >= 0;
        if (order == 0)
            continue;
        if (!joins(&last, &c)) {
            last = c;
            n++;
        }
        if (n <= max)
            ret[n - 1] = last;
    }
    return n;
}
