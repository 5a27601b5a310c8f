/* serial.h - a queue of jobs for one WORK_THREAD (common/work.h), which lasts until it is closed.
 *
 *     loop:    serial_submit() -> waiting -> [thread: run(all that waits)] -> done() for each
 *
 * What blocks on the kernel runs there, with sockets that stay open, and whatever belongs to the
 * thread needs no lock. It is in the network namespace of who made it. All that waits is taken at
 * once, in the order in which it came, so that jobs may share what is slow. The next job starts
 * without waiting for a turn of the loop. */
#ifndef AGENT_NETWORK_SERIAL_H
#define AGENT_NETWORK_SERIAL_H

#include <stdbool.h>

#include "common/list.h"

struct loop;
struct serial;

/* Embedded in its owner, which is the thread's from serial_submit() to done(). */
struct serial_job {
    struct list link;
    bool canceled; /* it was never run: the end came first */
};

struct serial_ops {
    void (*run)(void *arg, struct list *jobs);            /* on the thread; leaves them listed */
    void (*done)(void *arg, struct serial_job *finished); /* on the loop, in their order */
    bool singly; /* run() gets one job at a time, and its done() does not wait for the next */
};

/* Borrows loop (a libuv one) and ops. */
struct serial *serial_new(struct loop *loop, const struct serial_ops *ops, void *arg);
void serial_submit(struct serial *s, struct serial_job *job);

/* Finishes what the thread works on; what waits is canceled. After the last done() the thread has
 * ended: frees, and calls `closed`. No call may follow. */
void serial_close(struct serial *s, void (*closed)(void *arg), void *arg);

#endif
