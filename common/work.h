/* work.h - a computation that takes long enough to matter, on another thread.
 *
 *     loop's thread   work_start() ........................ done()     w is the owner's again
 *     a pool's thread              run()
 *
 * run() sees only what `w`'s owner has given up for so long: it calls nothing of a loop, a stream
 * or a store. Of one loop WORKS_MAX run at a time, the others wait in the order they came: libuv's
 * pool is the disk's too, and a write of raft's log must not queue behind a thousand handshakes. */
#ifndef COMMON_WORK_H
#define COMMON_WORK_H

#include <stdbool.h>
#include <uv.h>

#include "common/list.h"

#define WORKS_MAX      2
#define WORK_BATCH_MAX 16

struct loop;

/* Embedded in its owner, which must stay until done(). */
struct work {
    struct loop *loop;
    void (*run)(struct work *w);
    void (*done)(struct work *w);
    struct list link;
    uv_work_t req;
    bool is_short;
    struct list batch; /* short ones that run after this one, in the same request */
};

/* Of a loop; nobody else's. */
struct work_queue {
    struct list waiting;
    unsigned running;
};

/* Calls `run` soon on a thread of the pool, then `done` from the loop, once, whatever happens. The
 * loop must be a libuv one, and must turn until then. */
void work_start(struct work *w, struct loop *l, void (*run)(struct work *w),
                void (*done)(struct work *w));
/* The same for work of about a millisecond or less. Only a turn of the loop starts what waits, so
 * up to WORK_BATCH_MAX of these go to a thread together: a busy loop does not starve them. */
void work_start_short(struct work *w, struct loop *l, void (*run)(struct work *w),
                      void (*done)(struct work *w));

#endif
