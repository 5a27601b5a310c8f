/* statuses.h - statuses of tasks on their way into the store, in batches over all agents.
 *
 * An agent's STATUSES call is answered when what it said is committed; until then the agent keeps
 * it. Calls wait in a queue, of which each turn of the loop takes some: a thousand agents may speak
 * at once. Reports gather for a few milliseconds, or until a change is full; a few changes are
 * under way at most, and nothing more is read while another waits. All that one call says is in one
 * change, and a large call has one for itself: what one agent says never makes a change too large
 * that others are waiting for.
 *
 * Of a call that does not fit the queue only its size is kept. It is refused when there is room for
 * it, and the room is reserved for the agent's next call: so a report is sent twice at most. */
#ifndef MANAGER_DISPATCHER_STATUSES_H
#define MANAGER_DISPATCHER_STATUSES_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"
#include "common/list.h"
#include "common/loop.h"
#include "manager/dispatcher/wire.h"
#include "manager/store/change/change.h"

#define STATUSES_GATHER_MS   5
#define STATUSES_IN_FLIGHT   4
#define STATUSES_QUEUE_BYTES (16u * 1024 * 1024) /* of calls not yet read, and reserved */
#define STATUSES_SMALL_BYTES 1024u /* one such call of each agent is queued beyond that */
#define STATUSES_RESERVED_MS 2000
#define STATUSES_CALL_BYTES  (512u * 1024) /* of one; agents send half of it at most */
#define STATUSES_OF_CALL_MAX 4096          /* our agents say 512 at most */
#define STATUSES_FIELDS_MAX  196608 /* of one call; agents of 0.2 report all ports of a range */
#define STATUSES_PORTS_MAX   256    /* of one task; of more the first are kept */
#define STATUSES_TURN        4096   /* reports read in one turn of the loop */

struct status_call;
struct statuses;
struct store;

/* `lagged` is that of dispatcher_ops. */
struct statuses *statuses_new(struct loop *loop, struct store *store,
                              const char *(*lagged)(void *arg, struct id task), void *arg);
void statuses_free(struct statuses *s); /* after its senders; changes under way end by themselves */

/* One session. */
struct status_sender {
    struct statuses *statuses;
    const struct wire_ops *wire;
    void *conn;
    struct id node;
    struct list calls;           /* not answered yet */
    struct status_call *refused; /* the one of them that waits for room; NULL: none */
    size_t reserved_bytes;
    struct timer reservation;
};

void status_sender_init(struct status_sender *from, struct statuses *s, const struct wire_ops *wire,
                        void *conn, struct id node);
/* The session is over: its calls are no longer answered. */
void status_sender_done(struct status_sender *from);

/* Takes in a packed StatusReport; answers the call, later. */
void statuses_add(struct status_sender *from, uint64_t call_id, const uint8_t *p, size_t n);
/* Proposes another change that an agent has asked for, and answers its call with the verdict. */
void statuses_commit(struct status_sender *from, uint64_t call_id, Change *take);

#endif
