/* hostname_index.h - the rows of one endpoint table by hostname, in any letter case.
 *
 * Thousands of tasks may share a hostname, so adding and removing a row take constant time. */
#ifndef AGENT_NETWORK_OVERLAY_HOSTNAME_INDEX_H
#define AGENT_NETWORK_OVERLAY_HOSTNAME_INDEX_H

#include <stddef.h>

#include "common/list.h"
#include "common/map.h"

/* One hostname of one row. */
struct hostname_entry {
    struct list link;
    struct hostname_bucket *bucket; /* NULL: it ends the row's array */
    const void *row;
};

/* `index` is an initialised map; free it with map_done(index, free). Returns the row's entries, an
 * array that the row keeps and frees; NULL if there are no names. */
struct hostname_entry *hostname_index_add(struct map *index, const void *row, char *const *names,
                                          size_t n);

/* Removes and frees a row's entries; NULL is fine. */
void hostname_index_remove(struct map *index, struct hostname_entry *entries);

/* The list of struct hostname_entry for a name in lower case; NULL if no row has it. */
const struct list *hostname_index_find(const struct map *index, const char *name);

#endif
