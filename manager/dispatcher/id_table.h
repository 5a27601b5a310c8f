/* id_table.h - a small byte for each of many ids, in 17 bytes a cell.
 *
 * What the dispatcher marks of every task of every agent adds up: with general maps it would take
 * more than the store's own rows. A table of ids that somebody else chooses (an agent, a client of
 * the API) has a random seed: else 60,000 that collide take seconds. */
#ifndef MANAGER_DISPATCHER_ID_TABLE_H
#define MANAGER_DISPATCHER_ID_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/id.h"

struct id_cell {
    struct id id;
    uint8_t value; /* 0: the cell is free */
};

/* Zeroed is empty; an empty one holds no memory. */
struct id_table {
    struct id_cell *cells;
    size_t cap, len;
    size_t popped; /* where id_table_pop() goes on */
    uint64_t seed; /* set before the first id; 0 is fine for ids that the store made */
};

void id_table_done(struct id_table *t); /* empty, and can be used again */
void id_table_set(struct id_table *t, struct id id, uint8_t value); /* value is not 0 */
uint8_t id_table_get(const struct id_table *t, struct id id);       /* 0: not there */
void id_table_prefetch(const struct id_table *t, struct id id);     /* its cell, into the cache */
void id_table_del(struct id_table *t, struct id id);
/* Takes any one out; false when none is left. */
bool id_table_pop(struct id_table *t, struct id *ret);
bool id_table_pop_cell(struct id_table *t, struct id_cell *ret); /* with its value */

#endif
