/* ranges.h - what is true of all cells of a service, kept up to date at O(log n) per change.
 *
 * An update and a replicated job decide by counts over all their cells. The cells are split into
 * ranges of a few, each with its own tally, under a binary tree of sums. An event makes one range
 * stale. When no range is stale the root is exact, however many passes the counting took. */
#ifndef MANAGER_ORCHESTRATOR_WORK_RANGES_H
#define MANAGER_ORCHESTRATOR_WORK_RANGES_H

#include "manager/orchestrator/decisions/job.h"
#include "manager/orchestrator/decisions/update.h"

#define RANGE_CELLS 32u
#define RANGE_NONE  SIZE_MAX

struct tally {
    struct update update; /* only a range has the lists; a sum has their lengths */
    struct job_slots job;
    int64_t wake_ns; /* it is out of date then; 0: never */
    bool is_current;
};

struct ranges;

/* All ranges begin stale. The first and the last are open-ended. */
struct ranges *ranges_of_slots(uint64_t highest_slot, uint32_t range_cells);
struct ranges *ranges_of_nodes(const struct store *s, uint32_t range_cells);
void ranges_free(struct ranges *r);

size_t ranges_count(const struct ranges *r);
/* The lowest key in a range. */
struct cell_key ranges_start(const struct ranges *r, size_t range);
/* The range that a key is in. */
size_t ranges_locate(const struct ranges *r, struct cell_key key);

void ranges_make_stale(struct ranges *r, size_t range);
/* Takes the lists of `tally`. */
void ranges_put(struct ranges *r, size_t range, const struct tally *tally);

const struct tally *ranges_get(const struct ranges *r, size_t range);
const struct tally *ranges_sum(const struct ranges *r);

/* The first range from `from` on that matches, or RANGE_NONE. `matches` must hold for a sum exactly
 * if it holds for one of its parts. */
size_t ranges_find(const struct ranges *r, size_t from,
                   bool (*matches)(const struct tally *t, int64_t now_ns), int64_t now_ns);

#endif
