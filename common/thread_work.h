/* thread_work.h - work that may wait for minutes, on a thread of its own.
 *
 * As work.h, but outside libuv's pool: the pool has few threads, and work that waits for dead
 * servers would use them up. The caller bounds how many run at a time, and gives run() a way to
 * return early, because the loop cannot end before done(). */
#ifndef COMMON_THREAD_WORK_H
#define COMMON_THREAD_WORK_H

struct loop;

/* Calls `run` on a new thread, then `done` from the loop, once. If no thread can be started, `run`
 * goes to the pool. The loop must be a libuv one. */
void thread_work_start(struct loop *l, void (*run)(void *arg), void (*done)(void *arg), void *arg);

#endif
