/* intake.h - receives the nodes' audit reports (AUDIT_REPORT), and appends those that arrive
 * together to the trail in one change.
 *
 * A report is answered, with the node's cursor, when its change is committed. Lines and cursor move
 * in the same change, so a report that is sent again after a lost answer adds nothing.
 *
 * Lives on the leader only. */
#ifndef MANAGER_AUDIT_INTAKE_H
#define MANAGER_AUDIT_INTAKE_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"
#include "manager/audit/appender.h"

struct audit_intake;
struct loop;
struct store;

#define AUDIT_INTAKE_BYTES_MAX (1u << 20) /* of reports that wait; further ones are refused */

/* As dispatcher/wire.h's. A connection is only compared and passed back. */
struct audit_intake_ops {
    void (*reply)(void *conn, uint64_t call_id, const void *p, size_t n);
    void (*fail)(void *conn, uint64_t call_id, int code, const char *why);
};

/* Borrows everything. */
struct audit_intake *audit_intake_new(struct loop *loop, struct store *store,
                                      const struct audit_limits *limits,
                                      const struct audit_intake_ops *ops);
/* Fails the calls that wait. */
void audit_intake_free(struct audit_intake *in);

/* The call is answered once, unless its connection closes first. */
void audit_intake_on_call(struct audit_intake *in, void *conn, struct id node, uint64_t call_id,
                          const uint8_t *p, size_t n);
void audit_intake_on_closed(struct audit_intake *in, const void *conn, struct id node);

#endif
