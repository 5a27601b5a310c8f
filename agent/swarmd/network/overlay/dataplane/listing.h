/* listing.h - what the kernel has of a network, as lines of words, to see what has changed.
 *
 *     interface sob001001          bridge, up, MTU 1450, 02:73:62:00:10:01
 *     10.0.1.5 has the MAC         02:42:0a:00:01:05
 *     name                         value; a name may have several
 *
 * Pure. */
#ifndef AGENT_NETWORK_OVERLAY_LISTING_H
#define AGENT_NETWORK_OVERLAY_LISTING_H

#include <stddef.h>

#include "common/buf.h"

struct listing_line {
    size_t name, value; /* where they begin in `text` */
};

struct listing { /* zeroed: empty */
    struct buf text;
    struct listing_line *lines;
    size_t n, cap;
};
void listing_done(struct listing *l); /* empty again */

/* Begins a line; what is added to `l->text` next is its name, and then its value. */
void listing_begin(struct listing *l);
void listing_value(struct listing *l);
void listing_end(struct listing *l);
/* A whole one. `value`: printf's. */
void listing_add(struct listing *l, const char *name, const char *value, ...)
    __attribute__((format(printf, 3, 4)));

/* A line that is in one of two alone; where both have one of this name, but another value, both
 * are given. */
struct listing_change {
    const char *name, *before, *after; /* NULL: there was none; borrowed from the listings */
};
/* Sorts both. Returns how many there are, and writes the first `max`. */
size_t listing_compare(struct listing *before, struct listing *after, struct listing_change *ret,
                       size_t max);

#endif
