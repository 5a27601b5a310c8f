/* census.h - decides about a service that goes by all its cells at once: one that is being updated
 * or rolled back, and a replicated job.
 *
 * A pass decides the cells of stale ranges (ranges.h) and counts them. The update or the job moves
 * on only in a pass that leaves no range stale, so its limits are checked against the store as it
 * is in that pass. If cells change faster than they are counted, it waits; an update can then still
 * end for its failures, its gate or its deadline. */
#ifndef MANAGER_ORCHESTRATOR_WORK_CENSUS_H
#define MANAGER_ORCHESTRATOR_WORK_CENSUS_H

#include "manager/orchestrator/decisions/deciding.h"

struct census;

bool census_is_needed(const struct service *svc);

/* `highest_slot` has a record; the number of slots must be settled. */
struct census *census_new(struct deciding *d, const struct service *svc, uint64_t highest_slot);
void census_free(struct census *c);

/* False if the service has changed in a way that the counts depend on. */
bool census_holds(const struct census *c, const struct service *svc);

/* Something has happened to a record or the node of this cell. */
void census_touch(struct census *c, struct cell_key key);

/* True: there is more to do in the next pass. */
bool census_decide(struct deciding *d, struct census *c, const struct service *svc);

#endif
