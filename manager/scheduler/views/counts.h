/* counts.h - how many tasks of each service are on each node.
 *
 * Stored by service, so that a placement reads one small table rather than something of every
 * node. Nodes are named by node_view.index. A (spec, node) pair takes 10 to 15 bytes. */
#ifndef MANAGER_SCHEDULER_COUNTS_H
#define MANAGER_SCHEDULER_COUNTS_H

#include "common/id.h"
#include "common/map.h"

/* A hash table of counters. Begins as {0}. To iterate, read the `cap` slots. */
struct counters {
    struct counter {
        uint32_t key;
        uint32_t count; /* 0: the slot is free */
    } * slots;
    uint32_t cap, len;
};

uint32_t counters_get(const struct counters *c, uint32_t key);
/* Returns the new count, which must not be negative. */
uint32_t counters_add(struct counters *c, uint32_t key, int64_t by);
void counters_done(struct counters *c);

enum count_kind {
    COUNT_WANTED,   /* hold resources, and desired <= COMPLETE */
    COUNT_PAIRED,   /* of those: their held successor is on the same node */
    COUNT_REPLACED, /* of those: their held successor is elsewhere, or not placed */
    COUNT_FAILED,   /* failed or rejected, at any time */
    COUNT_KINDS,
};

/* The tasks of one spec version. */
struct spec_counts {
    struct spec_counts *next; /* of the same service */
    struct id service_id;
    uint64_t version;
    struct counters of[COUNT_KINDS];
    size_t pins; /* holders of a pointer, besides the counted tasks */
};

struct counts {
    struct map services;      /* service id -> its first spec_counts */
    struct spec_counts *last; /* the first of the service that was last asked for, or NULL */
};

void counts_init(struct counts *c);
void counts_done(struct counts *c);

/* The first of the service's list; NULL: nothing of it is counted. */
struct spec_counts *counts_of_service(struct counts *c, struct id service_id);
/* Creates it if necessary. Call counts_release() after changing it. */
struct spec_counts *counts_of_spec(struct counts *c, struct id service_id, uint64_t version);
/* Frees `spec` if it is empty and not pinned. */
void counts_release(struct counts *c, struct spec_counts *spec);

#endif
