/* loopback.h - a proposer without raft: what is proposed is packed into an entry and applied to the
 * one store, from the loop, in order.
 *
 * A module under test sees what it sees on a leader: the callback fires once, later, after the
 * change was applied and the watchers have heard. A change above the cluster's feature level ends
 * the test. */
#ifndef TESTS_LIB_LOOPBACK_H
#define TESTS_LIB_LOOPBACK_H

#include "manager/store/store.h"

struct loop;
struct loopback;

/* Becomes the proposer of `store`. Each proposal is applied `delay_ms` after it was made (0: as
 * soon as the loop turns), as an entry of its own. Borrows both. */
struct loopback *loopback_new(struct loop *loop, struct store *store, uint64_t delay_ms);
void loopback_free(struct loopback *lb); /* proposals that still wait get ERR_CANCELED first */

/* From now on proposals end with `code` and are not applied (ERR_NOT_LEADER), or are applied all
 * the same if it is ERR_UNKNOWN_OUTCOME. 0 ends it. */
void loopback_fail(struct loopback *lb, int code);
/* Leaves what is proposed waiting, until held is false again: to see a module with a change in
 * flight. */
void loopback_hold(struct loopback *lb, bool held);

size_t loopback_waiting(const struct loopback *lb);  /* proposals and barriers in flight */
size_t loopback_proposed(const struct loopback *lb); /* changes proposed since the beginning */
size_t loopback_barriers(const struct loopback *lb); /* how many were asked for */

#endif
