/* table.c - see table.h. */
#include "manager/store/objects/table.h"

#include <assert.h>

#include "common/mem.h"

static const struct id *id_at(const struct table *t, size_t i)
{
    return t->v[i];
}

void table_done(struct table *t)
{
    free(t->v);
    *t = (struct table){0};
}

size_t table_from(const struct table *t, struct id id)
{
    size_t low = 0, high = t->n;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (id_compare(*id_at(t, mid), id) < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

void *table_get(const struct table *t, struct id id)
{
    size_t at = table_from(t, id);
    return at < t->n && id_equal(*id_at(t, at), id) ? t->v[at] : NULL;
}

void table_add(struct table *t, void *object)
{
    size_t at = table_from(t, *(const struct id *)object);
    assert(at == t->n || !id_equal(*id_at(t, at), *(const struct id *)object));
    if (t->n == t->cap) {
        t->cap = t->cap == 0 ? 16 : t->cap * 2;
        t->v = xreallocarray(t->v, t->cap, sizeof(*t->v));
    }
    memmove(t->v + at + 1, t->v + at, (t->n - at) * sizeof(*t->v));
    t->v[at] = object;
    t->n++;
}

void *table_remove(struct table *t, struct id id)
{
    size_t at = table_from(t, id);
    if (at == t->n || !id_equal(*id_at(t, at), id))
        return NULL;
    void *object = t->v[at];
    t->n--;
    memmove(t->v + at, t->v + at + 1, (t->n - at) * sizeof(*t->v));
    return object;
}

void *table_next(const struct table *t, const void *after)
{
    size_t at = 0;
    if (after != NULL) {
        at = table_from(t, *(const struct id *)after);
        assert(at < t->n && t->v[at] == after);
        at++;
    }
    return at < t->n ? t->v[at] : NULL;
}

bool id_prefix_range(const char *prefix, struct id *ret_low, struct id *ret_high)
{
    size_t n = strlen(prefix);
    if (n > ID_CHARS)
        return false;
    char low[ID_CHARS], high[ID_CHARS];
    memcpy(low, prefix, n);
    memcpy(high, prefix, n);
    memset(low + n, '0', ID_CHARS - n);
    memset(high + n, 'z', ID_CHARS - n);
    if (!base36_decode(low, ID_CHARS, ret_low->b, ID_BYTES))
        return false;
    if (!base36_decode(high, ID_CHARS, ret_high->b, ID_BYTES))
        memset(ret_high->b, 0xff, ID_BYTES); /* 36^25 is a little more than 2^128 */
    return true;
}
