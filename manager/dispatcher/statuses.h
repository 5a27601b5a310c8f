/* statuses.h - statuses of tasks on their way into the store, in batches over all agents.
 *
 * An agent's STATUSES call is answered when what it said is committed; until then the agent keeps
 * it. Calls wait in a queue, of which each turn of the loop takes some: a thousand agents may speak
 * at once. Reports gather for a few milliseconds, or until a change is full; two changes are under
 * way at most, and nothing more is read while another waits. All that one call says is in one
 * change, and a large call has one for itself: what one agent says never makes a change too large
 * that others are waiting for. */
#ifndef MANAGER_DISPATCHER_STATUSES_H
#define MANAGER_DISPATCHER_STATUSES_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"
#include "manager/dispatcher/wire.h"
#include "manager/store/change/change.h"

#define STATUSES_GATHER_MS   5
#define STATUSES_IN_FLIGHT   2
#define STATUSES_QUEUE_BYTES (16u * 1024 * 1024) /* of calls not yet read; then: come again */
#define STATUSES_CALL_BYTES  (512u * 1024)       /* of one; agents send half of it at most */
#define STATUSES_OF_CALL_MAX 4096                /* our agents say 512 at most */
#define STATUSES_FIELDS_MAX  65536               /* of one call: what reading it costs */
#define STATUSES_PORTS_MAX   256                 /* of one task; of more the first are kept */
#define STATUSES_TURN        1024                /* reports read in one turn of the loop */

struct loop;
struct statuses;
struct store;

/* `lagged` is that of dispatcher_ops. */
struct statuses *statuses_new(struct loop *loop, struct store *store,
                              const char *(*lagged)(void *arg, struct id task), void *arg);
void statuses_free(struct statuses *s); /* changes under way end by themselves */

/* Takes in a packed StatusReport of `node`; answers the call, later. */
void statuses_add(struct statuses *s, const struct wire_ops *wire, void *conn, struct id node,
                  uint64_t call_id, const uint8_t *p, size_t n);
/* Proposes another change that an agent has asked for, and answers its call with the verdict. */
void statuses_commit(struct statuses *s, const struct wire_ops *wire, void *conn, uint64_t call_id,
                     Change *take);
/* The connection is gone: its calls are no longer answered. */
void statuses_on_closed(struct statuses *s, void *conn);

#endif
