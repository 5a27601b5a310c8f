/* global_index.h - the tasks of global services, by node.
 *
 * The store lists a node's tasks of all services together. This index reads that list once, when a
 * cell on the node is first needed, and follows events from then on. */
#ifndef MANAGER_ORCHESTRATOR_WORK_GLOBAL_INDEX_H
#define MANAGER_ORCHESTRATOR_WORK_GLOBAL_INDEX_H

#include "common/map.h"
#include "manager/orchestrator/decisions/cell.h"

/* Begins as {0}. */
struct global_index {
    struct map nodes;
};

void global_index_clear(struct global_index *x); /* holds no memory afterwards */

/* Must receive every event of tasks and nodes. */
void global_index_on_event(struct global_index *x, const struct store_event *e);

/* Adds the records of cell->svc on cell->key.node_id to the empty cell, oldest first. */
void global_index_gather(struct global_index *x, const struct store *s, struct cell *cell);

#endif
