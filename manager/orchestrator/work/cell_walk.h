/* cell_walk.h - reads the cells of a service from the store, in order or one by one.
 *
 * In order, they are the slots that have records or, for a global service, the nodes that exist.
 * A walk holds pointers into the store and lasts one pass; a key resumes it in the next. */
#ifndef MANAGER_ORCHESTRATOR_WORK_CELL_WALK_H
#define MANAGER_ORCHESTRATOR_WORK_CELL_WALK_H

#include "manager/orchestrator/decisions/cell.h"

/* Begins as {.svc = svc}. */
struct cell_walk {
    const struct service *svc;
    const struct task *task; /* the first record of the next slot */
    const struct node *node; /* the next node */
    struct cell cell;
};

void cell_walk_done(struct cell_walk *w);

/* Goes to the first cell that is not below `key`. O(log n). */
void cell_walk_seek(const struct deciding *d, struct cell_walk *w, struct cell_key key);
/* The key of the next cell; false at the end. */
bool cell_walk_peek(const struct cell_walk *w, struct cell_key *ret);
/* Any cell, which may have no records; good until the next call. The next cell of the walk needs no
 * search, and the walk continues after it. */
const struct cell *cell_walk_take(const struct deciding *d, struct cell_walk *w,
                                  struct cell_key key);

#endif
