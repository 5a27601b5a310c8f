/* columns.h - a cache of node attributes, one array for each, such as the values of a label.
 *
 * Equal values have equal numbers, so a constraint is matched once per value, and a spread
 * preference compares no strings. Only nodes that have changed are read again. */
#ifndef MANAGER_SCHEDULER_COLUMNS_H
#define MANAGER_SCHEDULER_COLUMNS_H

#include "common/list.h"
#include "common/map.h"

struct node_view;
struct nodeset;

struct column {
    uint32_t *of; /* by node_view.index */
    char **texts; /* of an attribute: what the numbers stand for */
    uint32_t n_texts;

    /* the cache's own */
    struct list link;
    char *name;
    struct map numbers; /* text -> its number, a uint32_t */
    uint64_t generation;
    size_t cap;
};

struct columns {
    struct map by_name;
    struct list by_use; /* the least recently used first */
};

void columns_init(struct columns *c);
void columns_done(struct columns *c);
/* Drops what is beyond the cache's size. Until then, the columns returned below stay valid. */
void columns_trim(struct columns *c);

/* constraint_subject() of each node. The key must be one that constraint_key_is_known(). */
const struct column *columns_attribute(struct nodeset *set, const char *key);

/* A number that `compute` derives from the Node alone. Equal names must mean equal functions. */
const struct column *
columns_derived(struct nodeset *set, const char *name,
                uint32_t (*compute)(const struct node_view *v, const void *arg), const void *arg);

#endif
