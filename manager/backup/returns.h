/* returns.h - receives the nodes that return after a restore, and ends the grace period
 * (manager/backup/state/recovery.h) when all are back or its time is over.
 *
 * Lives as long as the manager, and acts while that leads. A new leader starts the time anew. */
#ifndef MANAGER_BACKUP_RETURNS_H
#define MANAGER_BACKUP_RETURNS_H

#include <stdbool.h>

#include "common/err.h"
#include "common/id.h"
#include "proto/node.pb-c.h"

/* The grace period lasts at least this long: the backup does not know nodes that joined later. */
#define RETURNS_GRACE_MS_MIN 5000

struct loop;
struct returns;
struct store;

struct returns *returns_new(struct loop *loop, struct store *store); /* borrows both */
void returns_lead(struct returns *r, bool leads);
void returns_free(struct returns *r); /* after every verdict has come; NULL is fine */

/* A node asks for a session during the grace period. 0: it may have one. ERR_UNAVAILABLE: its tasks
 * are being adopted (adoption.h), and it should ask again. */
int returns_on_session(struct returns *r, struct id node, const SessionRequest *q, struct err *e);

/* Reads a node's packed StatusReport for the ends of dropped tasks, which the store does not have.
 */
void returns_on_statuses(struct returns *r, struct id node, const uint8_t *p, size_t n);

/* A node with a valid certificate is not in the store. Soon after a restore it becomes a paused
 * worker: it gets no new task before an operator activates it, but those that it runs may be
 * adopted. True: it is being admitted, and should ask again. */
bool returns_on_unknown_node(struct returns *r, struct id node);

#endif
