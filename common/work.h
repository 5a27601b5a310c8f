/* work.h - runs what blocks or takes long on another thread, and returns to the loop.
 *
 *     loop's thread    work_start() ........................ done()    `arg` is the caller's again
 *     another thread                run()
 *
 * run() touches only what the caller has given up until done(): it calls nothing of a loop, a
 * stream or a store. Work is never canceled, and the loop cannot end before done().
 *
 * The one other mechanism is disk/reach.h, for a call that may never return: a run() waits there
 * with a timeout, and then abandons the call's thread. */
#ifndef COMMON_WORK_H
#define COMMON_WORK_H

#include "common/list.h"

#define WORKS_MAX      2
#define WORK_BATCH_MAX 16

struct loop;

enum work_lane {
    /* On libuv's pool, at once: for local files. */
    WORK_POOL,
    /* On the pool, WORKS_MAX of one loop at a time and the others in order. For computations and
     * bulk work: a write of raft's log must not queue behind a thousand handshakes. */
    WORK_LIMITED,
    /* As WORK_LIMITED, for about a millisecond or less. Only a turn of the loop starts what waits,
     * so up to WORK_BATCH_MAX go to a thread together: a busy loop does not starve them. */
    WORK_SHORT,
    /* On a new thread, for work that may wait for minutes and would use up the pool. The caller
     * bounds how many run, and gives run() a way to return early. If no thread can be started, it
     * goes to the pool. */
    WORK_THREAD,
};

/* A loop's WORK_LIMITED and WORK_SHORT. */
struct work_queue {
    struct list waiting;
    unsigned running;
};

/* Calls `run` on another thread, then `done` from the loop, once. The loop must be a libuv one. */
void work_start(struct loop *l, enum work_lane lane, void (*run)(void *arg),
                void (*done)(void *arg), void *arg);

#endif
