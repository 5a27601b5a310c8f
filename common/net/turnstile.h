/* turnstile.h - who may go on and who must wait, fairly between addresses: no sockets, no clock.
 *
 *     enter() ──► inside, while the address has fewer there than there are free places
 *        │           ▲
 *        │           │ next(): addresses in turn, each in the order in which it came
 *        └──► waiting line ──► excess(): when it is too long, the last of the address with the most
 *
 * One address gets half of the places, four have a fifth each in the end, and who comes next finds
 * one free. A thousand agents behind one address translator all get in, a few at a time; strangers
 * who open connections and say nothing keep out nobody but themselves. Of IPv6 a /64 counts as one
 * address: whoever has one has all of it. */
#ifndef COMMON_TURNSTILE_H
#define COMMON_TURNSTILE_H

#include <stddef.h>

#include "common/ip.h"
#include "common/list.h"
#include "common/map.h"

struct party;

struct turnstile {
    size_t inside_max, waiting_max;
    size_t inside_of_one_max; /* of one address; no limit of its own unless the owner sets one */
    size_t inside, waiting;
    struct map parties;  /* address -> struct party, while anybody of it is here */
    struct list callers; /* parties of whom somebody waits; who was let in last is last */
};

/* Embedded in its owner. */
struct turnstile_place {
    struct list link;    /* in its party's line, while it waits */
    struct party *party; /* NULL: not here */
    bool inside;
};

/* `seed`: peers choose addresses, see map.h. */
void turnstile_init(struct turnstile *t, size_t inside_max, size_t waiting_max, uint64_t seed);
void turnstile_done(struct turnstile *t); /* everybody must have left */

/* True: inside; false: waits. Then somebody else, or the same, may have to go: ask
 * turnstile_excess(). */
bool turnstile_enter(struct turnstile *t, struct turnstile_place *p, struct ip address);
/* The address of `p`, which waits, is the next to get a place. */
void turnstile_prefer(struct turnstile *t, struct turnstile_place *p);
/* Whom the line has no room for, not here any more; NULL: nobody. */
struct turnstile_place *turnstile_excess(struct turnstile *t);
/* From inside or from the line; of what is not here nothing. */
void turnstile_leave(struct turnstile *t, struct turnstile_place *p);
/* The next of those who wait, inside now; NULL if nobody may. */
struct turnstile_place *turnstile_next(struct turnstile *t);

#endif
