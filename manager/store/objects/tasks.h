/* tasks.h - the table of tasks: slabs of 128 rows, a hash of their ids, and ordered lists.
 *
 *     handle -> slabs[handle / 128]->rows[handle % 128]     handle 0 is no task
 *
 * A slab is counted: a frozen view holds the slabs of its moment, and whoever edits a row in a slab
 * that somebody else holds too gets a copy of the slab first. What links the rows (order.h) lies
 * beside the slabs, not in them, so that linking a task does not copy the slabs of its neighbours.
 * Handles are reused and differ between managers: nothing that is replicated depends on them. */
#ifndef MANAGER_STORE_TASKS_H
#define MANAGER_STORE_TASKS_H

#include "manager/store/objects/objects.h"
#include "manager/store/objects/text.h"

#define SLAB_TASKS 128u

struct slab {
    uint32_t refs;
    uint32_t live; /* rows in use, those whose handle is not 0 */
    struct task rows[SLAB_TASKS];
};

/* Where a task stands in one ordered list: a node of a treap. */
struct links {
    uint32_t left, right, up;
};

enum order_kind { BY_SERVICE, BY_NODE, ORDER_KINDS };

struct hash_slot {
    uint32_t handle; /* 0: free */
    uint32_t hash;   /* of the id: probing and growing read no rows */
};

/* Where the last lookup ended. Zeroed is fine, and so is a stale one. */
struct tasks_cursor {
    uint32_t handle;
    bool is_in_run; /* it was the row behind the one before */
};

struct tasks {
    struct slab **slabs;
    struct links (**links)[ORDER_KINDS]; /* links[slab][row][kind] */
    uint32_t n_slabs, cap_slabs;
    uint32_t unused; /* first handle never used */
    uint32_t reused; /* the handle that was last used again */

    struct hash_slot *hash; /* handles by id, linear probing, at most 2/3 full */
    uint32_t hash_cap;
    uint32_t count;
    struct text_pool *texts; /* of the rows; borrowed */
};

void tasks_init(struct tasks *t, struct text_pool *texts);
void tasks_done(struct tasks *t);

/* Adds a row: takes over all references that `row` holds (spec, texts, ports). The id must be new.
 * Returns its handle. Linking is the caller's. */
uint32_t tasks_add(struct tasks *t, const struct task *row);
/* The row goes, and its references; it must be in no list any more. */
void tasks_remove(struct tasks *t, uint32_t handle);

void tasks_prefetch(const struct tasks *t, const struct id *ids, size_t n); /* store.h */
/* tasks_find() for callers who mostly ask in the order in which tasks were made: then no hash is
 * read. */
uint32_t tasks_find_near(const struct tasks *t, struct tasks_cursor *c, struct id id);
uint32_t tasks_find(const struct tasks *t, struct id id);             /* 0: none */
const struct task *tasks_row(const struct tasks *t, uint32_t handle); /* NULL for 0 */
struct task *tasks_edit(struct tasks *t, uint32_t handle); /* copies a slab that others hold */
struct links *tasks_links(const struct tasks *t, enum order_kind kind, uint32_t handle);

struct slab *slab_ref(struct slab *s);
void slab_unref(struct slab *s, struct text_pool *texts);

#endif
