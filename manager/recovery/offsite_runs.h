/* offsite_runs.h - orders an off-site backup from a manager's swarmd when one is due, and records
 * how it ended. One runs at a time. The manager that made the last one makes the next; after a
 * failure another one tries. No worker gets an order, for that holds the passphrase.
 *
 * Lives on the leader only. A new leader begins an interrupted backup again. */
#ifndef MANAGER_RECOVERY_OFFSITE_RUNS_H
#define MANAGER_RECOVERY_OFFSITE_RUNS_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"

struct loop;
struct offsite_runs;
struct store;

/* As dispatcher_note(). */
typedef int offsite_send(void *arg, struct id node, uint16_t method, const void *p, size_t n);

struct offsite_runs *offsite_runs_new(struct loop *loop, struct store *store, offsite_send *send,
                                      void *arg);
void offsite_runs_free(struct offsite_runs *r);

/* The node's session has begun or ended. */
void offsite_runs_on_session(struct offsite_runs *r, struct id node);
/* OFFSITE_RESULT, as it came; junk is ignored. */
void offsite_runs_on_result(struct offsite_runs *r, struct id node, const uint8_t *p, size_t n);

#endif
