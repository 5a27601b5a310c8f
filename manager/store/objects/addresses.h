/* addresses.h - the numbers of tasks' addresses on their networks: as a task has them, and as the
 * columns of a message.
 *
 * Most tasks are on one network or two, and there are a million of them: so few numbers stand in
 * the task itself, more in a block that all copies of the task share. Counted on the store's thread
 * only. */
#ifndef MANAGER_STORE_ADDRESSES_H
#define MANAGER_STORE_ADDRESSES_H

#include "manager/store/objects/objects.h"

/* Of a task that has none yet; copies. At most TASK_NETWORKS_MAX. */
void addresses_set(struct task *t, const uint32_t *addresses, size_t n);
void addresses_ref(const struct task *t); /* a copy of the task was made */
void addresses_unref(const struct task *t);

/* How many addresses each row has, and those of all rows one after the other: TaskColumns and
 * AllocateTasks have them so. */
struct address_columns {
    const uint32_t *count;
    size_t n_count; /* 0: none has any; 1: all have as many */
    const uint32_t *addresses;
    size_t n_addresses;
};

#define ADDRESS_COLUMNS(message)                                                                   \
    ((struct address_columns){(message)->address_count, (message)->n_address_count,                \
                              (message)->addresses, (message)->n_addresses})

/* True if they are those of so many rows, and no row has more than a task can have. */
bool address_columns_valid(struct address_columns c, size_t rows);
/* Takes the addresses of the next row, which is number `row`, off the columns. */
const uint32_t *address_columns_next(struct address_columns *c, size_t row, size_t *ret_n);

/* Appends to a column of a message that is being written. */
void address_column_add(uint32_t **column, size_t *n, const uint32_t *values, size_t n_values);

#endif
