/* marks.h - a queue of the cells of one service that are to be decided again.
 *
 * Marking is O(1) and may repeat. Marks are kept in batches, and a batch is sorted and freed of
 * repeats when its turn comes. A pass reads only one batch, so it decides no cell twice. */
#ifndef MANAGER_ORCHESTRATOR_WORK_MARKS_H
#define MANAGER_ORCHESTRATOR_WORK_MARKS_H

#include "common/list.h"
#include "manager/orchestrator/decisions/deciding.h"

struct mark {
    struct cell_key key;
    bool is_by_node; /* its node has changed */
};

struct marks {
    struct list batches;
    size_t n;
};

void marks_init(struct marks *m);
void marks_clear(struct marks *m); /* holds no memory afterwards */

void marks_add(struct marks *m, struct mark mark);
/* Appends all of `from`, which is empty then. O(1). */
void marks_move(struct marks *to, struct marks *from);

/* The oldest batch: ascending, each cell once. There must be a mark. */
const struct mark *marks_batch(struct marks *m, size_t *ret_n);
/* Removes the first `n` marks of that batch. */
void marks_drop(struct marks *m, size_t n);

#endif
