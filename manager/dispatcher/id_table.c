/* id_table.c - open addressing, at most three quarters full, without tombstones. See id_table.h. */
#include "manager/dispatcher/id_table.h"

#include <assert.h>

#include "common/map.h"
#include "common/mem.h"

#define CAP_MIN 8

static size_t home(const struct id_table *t, struct id id)
{
    return (size_t)hash_bytes(id.b, ID_BYTES, t->seed) & (t->cap - 1);
}

/* Where the id is, or the free cell where it would be. */
static struct id_cell *find(const struct id_table *t, struct id id)
{
    size_t at = home(t, id);
    while (t->cells[at].value != 0 && !id_equal(t->cells[at].id, id))
        at = (at + 1) & (t->cap - 1);
    return &t->cells[at];
}

static void grow(struct id_table *t)
{
    struct id_table bigger = {
        .cap = t->cap != 0 ? t->cap * 2 : CAP_MIN, .len = t->len, .seed = t->seed};
    bigger.cells = xcalloc(bigger.cap, sizeof(*bigger.cells));
    for (size_t i = 0; i < t->cap; i++)
        if (t->cells[i].value != 0)
            *find(&bigger, t->cells[i].id) = t->cells[i];
    free(t->cells);
    *t = bigger;
}

void id_table_done(struct id_table *t)
{
    free(t->cells);
    *t = (struct id_table){.seed = t->seed};
}

void id_table_set(struct id_table *t, struct id id, uint8_t value)
{
    assert(value != 0);
    if (t->len >= t->cap / 4 * 3)
        grow(t);
    struct id_cell *c = find(t, id);
    t->len += c->value == 0;
    *c = (struct id_cell){id, value};
}

uint8_t id_table_get(const struct id_table *t, struct id id)
{
    return t->cap != 0 ? find(t, id)->value : 0;
}

void id_table_prefetch(const struct id_table *t, struct id id)
{
    if (t->cap != 0)
        __builtin_prefetch(&t->cells[home(t, id)].value);
}

/* Those behind it move up, as far as their homes allow. */
static void remove_at(struct id_table *t, size_t at)
{
    size_t mask = t->cap - 1;
    for (size_t next = (at + 1) & mask; t->cells[next].value != 0; next = (next + 1) & mask) {
        size_t distance = (next - home(t, t->cells[next].id)) & mask;
        if (distance < ((next - at) & mask))
            continue;
        t->cells[at] = t->cells[next];
        at = next;
    }
    t->cells[at].value = 0;
    if (--t->len == 0)
        id_table_done(t);
}

void id_table_del(struct id_table *t, struct id id)
{
    struct id_cell *c = t->cap != 0 ? find(t, id) : NULL;
    if (c != NULL && c->value != 0)
        remove_at(t, (size_t)(c - t->cells));
}

bool id_table_pop(struct id_table *t, struct id *ret)
{
    struct id_cell cell;
    if (!id_table_pop_cell(t, &cell))
        return false;
    *ret = cell.id;
    return true;
}

bool id_table_pop_cell(struct id_table *t, struct id_cell *ret)
{
    if (t->len == 0)
        return false;
    while (t->cells[t->popped & (t->cap - 1)].value == 0)
        t->popped++;
    t->popped &= t->cap - 1;
    *ret = t->cells[t->popped];
    remove_at(t, t->popped);
    return true;
}
