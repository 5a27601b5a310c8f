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
    free(t->prefixes);
    map_done(&t->by_id, NULL);
    *t = (struct table){0};
}

size_t table_from(const struct table *t, struct id id)
{
    uint64_t prefix = id_prefix(id);
    size_t low = 0, n = t->n;
    for (; n > 1; n -= n / 2) /* without a branch, which random ids would mispredict */
        low += t->prefixes[low + n / 2 - 1] < prefix ? n / 2 : 0;
    low += n == 1 && t->prefixes[low] < prefix;

    size_t high = t->n;
    if (low == high || id_compare(*id_at(t, low), id) >= 0)
        return low;
    while (low < high) { /* among ids with the same prefix */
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
    return map_get(&t->by_id, id.b, ID_BYTES);
}

void table_add(struct table *t, void *object)
{
    size_t at = table_from(t, *(const struct id *)object);
    assert(at == t->n || !id_equal(*id_at(t, at), *(const struct id *)object));
    if (t->n == t->cap) {
        t->cap = t->cap == 0 ? 16 : t->cap * 2;
        t->v = xreallocarray(t->v, t->cap, sizeof(*t->v));
        t->prefixes = xreallocarray(t->prefixes, t->cap, sizeof(*t->prefixes));
    }
    memmove(t->v + at + 1, t->v + at, (t->n - at) * sizeof(*t->v));
    memmove(t->prefixes + at + 1, t->prefixes + at, (t->n - at) * sizeof(*t->prefixes));
    t->v[at] = object;
    t->prefixes[at] = id_prefix(*id_at(t, at));
    t->n++;
    (void)map_set(&t->by_id, id_at(t, at)->b, ID_BYTES, object);
}

void *table_remove(struct table *t, struct id id)
{
    size_t at = table_from(t, id);
    if (at == t->n || !id_equal(*id_at(t, at), id))
        return NULL;
    void *object = t->v[at];
    (void)map_del(&t->by_id, id.b, ID_BYTES);
    t->n--;
    memmove(t->v + at, t->v + at + 1, (t->n - at) * sizeof(*t->v));
    memmove(t->prefixes + at, t->prefixes + at + 1, (t->n - at) * sizeof(*t->prefixes));
    return object;
}

void *table_after(const struct table *t, struct id id)
{
    size_t at = table_from(t, id);
    at += at < t->n && id_equal(*id_at(t, at), id);
    return at < t->n ? t->v[at] : NULL;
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
