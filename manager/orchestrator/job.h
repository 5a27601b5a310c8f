/* job.h - services whose tasks are meant to end: each cell is to have one that completes, once in
 * each run of the job (store/rules/job.h).
 *
 *     FRESH ──its turn──► BUSY ──a task completes──► SETTLED
 *                         │  ▲ │
 *         failed, or lost └──┘ └──failed, and the restart policy allows no more──► SETTLED
 *
 * A replicated job has total_completions slots, of which max_concurrent are busy at a time, the
 * lowest first. A global job has a cell on each node that may run it, whenever that node comes.
 *
 * Two tasks never work in a cell at once, nor more than max_concurrent in a job: one that is being
 * stopped (of an earlier run, on a drained node) keeps its cell busy until it is over. Only a node
 * that is down is not waited for. If its task turns out to have completed, a successor that has not
 * begun never does; one that has is left to end.
 *
 * All that is known of a run is in its records, so the one that says how a cell stands is never
 * reaped. A failed task is desired SHUTDOWN in the change that restarts it: one that is so desired
 * and has no successor has failed for good, which is how a client can tell. */
#ifndef MANAGER_ORCHESTRATOR_JOB_H
#define MANAGER_ORCHESTRATOR_JOB_H

#include "manager/orchestrator/cell.h"
#include "manager/orchestrator/node_fit.h"

/* A whole replicated job. True: the change is full, once more. */
bool job_decide_replicated(struct deciding *d, const struct service *svc);

/* The cell of a global job on a node that is so fit for it. */
void job_decide_node(struct deciding *d, const struct cell *cell, enum node_fit fit);

#endif
