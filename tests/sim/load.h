/* load.h - what the runs share in which managers have tasks to look after: jobs.h, updates.h. */
#ifndef TESTS_SIM_LOAD_H
#define TESTS_SIM_LOAD_H

#include "manager/store/change/change.h"
#include "manager/store/store.h"
#include "tests/sim/sim.h"

/* Proposes what `who` makes of the leader's store, if there is a leader. Nobody hears the verdict.
 */
void load_act(struct sim *sim, void (*who)(struct sim *, const struct store *, Change *));
/* No id is used twice. */
struct id load_new_id(struct sim *sim, uint8_t kind);
/* An oracle's page about `key`: `size` bytes, zero at first. */
void *load_book(struct map *m, const void *key, size_t key_len, size_t size);

/* For load_act(): the cluster keeps 0 to 4 records in a cell; a worker comes, goes down, comes
 * back, is paused, drained or removed. */
void load_set_history(struct sim *sim, const struct store *s, Change *c);
void load_worker_acts(struct sim *sim, const struct store *s, Change *c);

/* For load_act(): a worker falls silent for a moment, or begins to shut down; such a one returns or
 * goes down. A shutdown ends when the worker has no task left, or in between by a power cut. */
void load_worker_departs(struct sim *sim, const struct store *s, Change *c);
void load_workers_settle(struct sim *sim, const struct store *s, Change *c);
/* The same in the quiet, where no power is cut: a shutdown that never ends keeps the run from
 * ending. */
void load_workers_finish(struct sim *sim, const struct store *s, Change *c);
/* Does its agent report? */
bool load_node_reports(const struct node *n);
/* Is a worker still silent or shutting down? */
bool load_has_departing_worker(const struct store *s);

#endif
