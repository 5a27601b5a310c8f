/* id_queue.h - ids in the order in which they were added. Zeroed is empty. */
#ifndef MANAGER_RULES_ID_QUEUE_H
#define MANAGER_RULES_ID_QUEUE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/id.h"

struct id_queue {
    struct id *v;
    size_t first, end, cap; /* it holds v[first .. end) */
};

static inline size_t id_queue_len(const struct id_queue *q)
{
    return q->end - q->first;
}

void id_queue_done(struct id_queue *q); /* can be used again */
void id_queue_push(struct id_queue *q, struct id id);
struct id id_queue_pop(struct id_queue *q); /* it must not be empty */
/* Appends all of `from`, which is empty afterwards. */
void id_queue_move(struct id_queue *to, struct id_queue *from);

#endif
