/* offsite_runs.h - orders an off-site backup from a manager's swarmd when one is due, and records
 * how it ended. One runs at a time. The manager that made the last one makes the next; after a
 * failure another one tries. No worker gets an order, for that holds the passphrase.
 *
 * Lives on the leader only. The running attempt is stored, so a new leader waits for its result. */
#ifndef MANAGER_BACKUP_OFFSITE_RUNS_H
#define MANAGER_BACKUP_OFFSITE_RUNS_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"

struct loop;
struct node_calls;
struct offsite_runs;
struct store;

struct offsite_runs *offsite_runs_new(struct loop *loop, struct store *store,
                                      struct node_calls *calls);
void offsite_runs_free(struct offsite_runs *r);

/* The node's session has begun. */
void offsite_runs_on_session(struct offsite_runs *r, struct id node);

#endif
