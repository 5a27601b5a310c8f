/* startup_trim.h - gives back, once, the memory that a daemon needed only to start.
 *
 * Loading libraries, initialising OpenSSL and making keys maps megabytes of code that may never run
 * again. Unmapped, those pages stay in the page cache, where the kernel can reclaim them cheaply;
 * one that is needed again comes back by a minor fault. Nothing is repeated later, so what the
 * daemon then has resident is what it uses. */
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
