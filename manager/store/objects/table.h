/* table.h - objects sorted by id: services, nodes, resources.
 *
 * Tens of thousands at most: a hash finds one; a sorted vector walks in canonical order and answers
 * prefixes of ids. Every object begins with its struct id. */
#ifndef MANAGER_STORE_TABLE_H
#define MANAGER_STORE_TABLE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/id.h"
#include "common/map.h"

struct table {
    void **v;
    uint64_t *prefixes; /* id_prefix() of each: a search touches no object but the one it finds */
    size_t n, cap;
    struct map by_id;
};

void table_done(struct table *t); /* not what it points to */
void *table_get(const struct table *t, struct id id);
void table_add(struct table *t, void *object);     /* the id must be new */
void *table_remove(struct table *t, struct id id); /* NULL if absent */
/* The position of the first object whose id is not below `id`; t->n if none. */
size_t table_from(const struct table *t, struct id id);
/* The first object whose id is above `id`; NULL if none. */
void *table_after(const struct table *t, struct id id);
/* The object behind `after` (NULL: the first); NULL at the end. */
void *table_next(const struct table *t, const void *after);

/* The ids whose text begins with `prefix` are those from *ret_low to *ret_high; false if there can
 * be none (a letter that no id has, or too long). */
bool id_prefix_range(const char *prefix, struct id *ret_low, struct id *ret_high);

#endif
