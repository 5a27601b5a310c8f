/* startup_trim.h - returns to the kernel, once, the heap that a daemon needed only to start.
 *
 * By itself glibc shrinks a heap only at its end. malloc_trim() also returns the free pages that
 * lie between allocations. */
#ifndef COMMON_LINUX_STARTUP_TRIM_H
#define COMMON_LINUX_STARTUP_TRIM_H

#include "common/loop.h"

#define STARTUP_TRIM_DELAY_MS 10000

struct startup_trim {
    struct timer timer;
};

/* Trims STARTUP_TRIM_DELAY_MS from now, on the loop; that takes a few milliseconds. */
void startup_trim_init(struct startup_trim *t, struct loop *loop);

/* Another part of the daemon starts only now: trims that long from now, whether or not it has. */
void startup_trim_restart(struct startup_trim *t);

void startup_trim_done(struct startup_trim *t);

#endif
