/* listing.h - lists of objects, rendered a little at a time.
 *
 * All tasks of a large swarm are hundreds of megabytes of JSON: made in one go they would keep the
 * loop from its heartbeats for seconds, and cost their leadership those who answer. So a handler
 * only gathers which objects there are, and the rest is done here:
 *
 *     handler: ids ──► waits its turn ──► a slice of them in each turn of the loop ──► the end
 *                            ▲                   │ the client's connection is full
 *                            └──── on_drain() ◄──┘
 *
 * The lists under way share one slice per turn, however many clients ask. What is short leaves as
 * one answer with its length, else in chunks; nowhere does a whole long answer lie in memory.
 *
 * A list has the objects that there were when it was asked for, each as it is when its turn comes:
 * what was removed meanwhile is left out. (Docker's lists come from one moment. Ours do too as long
 * as they fit one slice, some hundred tasks.) A list of many thousand tasks is also gathered in
 * slices: it has each task that exists throughout, and may have some that were created meanwhile.
 */
#ifndef MANAGER_API_LISTING_H
#define MANAGER_API_LISTING_H

#include <stdbool.h>
#include <stddef.h>

#include "common/id.h"
#include "common/list.h"
#include "common/loop.h"

struct json_writer;
struct listing;
struct request;

/* What one turn may cost, in tasks: about a millisecond. */
#define LISTING_TURN_COST 256

/* A client that reads nothing for so long has its connection closed: its ids are kept for it. */
#define LISTING_STALL_MS 30000

struct listing_kind {
    unsigned cost; /* of rendering one, in tasks */
    /* Writes the object, if it is still there and wanted. */
    void (*add)(struct request *q, const void *wanted, struct id id, struct json_writer *w);
    /* May be NULL. Called whenever all ids are rendered, to listing_add() a further slice; false:
     * that was the last. */
    bool (*gather)(struct listing *l, void *wanted);
    /* Instead of both, for a body that is no array of the store's objects: writes its next piece,
     * which costs `cost`. False: that was the last. */
    bool (*write)(struct request *q, void *wanted, struct json_writer *w);
    void (*free_wanted)(void *wanted);
};

/* The lists under way of one api. */
struct listings {
    struct list ready; /* those whose clients can take more, in turn */
    struct defer turn;
    uint64_t stall_ms; /* LISTING_STALL_MS; less in a test */
};

void listings_init(struct listings *l, struct loop *loop);
void listings_done(struct listings *l); /* every request must have ended */

/* Three steps: new, then listing_add() for each object, then listing_send(), which answers the
 * request and ends it, also when the client goes. Takes `wanted`. */
struct listing *listing_new(struct request *q, const struct listing_kind *kind, void *wanted);
void listing_add(struct listing *l, struct id id);
void listing_send(struct listing *l);

#endif
