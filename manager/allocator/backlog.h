/* backlog.h - the tasks in NEW that the allocator has yet to look at, and in which order.
 *
 * Each service has a queue, and so has each network whose waiting tasks were woken. The queues take
 * turns, and one that has not had a turn yet gets a short one before the others. So a small service
 * does not wait behind large ones. */
#ifndef MANAGER_ALLOCATOR_BACKLOG_H
#define MANAGER_ALLOCATOR_BACKLOG_H

#include "common/list.h"
#include "common/map.h"
#include "manager/allocator/id_queue.h"

struct store;
struct task;

struct backlog {
    const struct store *store;
    struct map queues;  /* by the id of a service or network */
    struct list fresh;  /* those that have not had a whole turn ... */
    struct list served; /* ... and the others, in the order of their next one */
};

void backlog_init(struct backlog *b, const struct store *store);
void backlog_done(struct backlog *b); /* can be used again */

static inline bool backlog_is_empty(const struct backlog *b)
{
    return b->queues.len == 0;
}

/* A task that has just been created. */
void backlog_add(struct backlog *b, struct id service, uint64_t slot, struct id task);
/* All tasks of the service that are in NEW, none of which may be queued already. They are searched
 * for when it is the service's turn. */
void backlog_add_service(struct backlog *b, struct id service);
/* The queue of a service or network, to append to; valid until backlog_next(). */
struct id_queue *backlog_queue(struct backlog *b, struct id owner);

/* Does a bounded amount of work, and returns the next task if it found one that still exists. */
const struct task *backlog_next(struct backlog *b);

#endif
