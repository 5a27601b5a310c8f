/* withdrawn.h - addresses that a service keeps after the tasks that had them have ended.
 *
 * A reverse proxy learns task addresses by polling, and uses them until its next poll. So when a
 * running task ends, its addresses pass to its service (Service.withdrawn): nobody else is given
 * them, and agents forward new connections from them to the service's serving tasks.
 *
 *     task's ── it ran, and ends ──► service's ── ReleaseAddress ──► free
 *
 * The store has no clock: the allocator proposes the release, when the hold time is over or the
 * network has no other address left. Needs STORE_LEVEL_WITHDRAWN.
 *
 * A service with stable addresses or members (slot_address.h) keeps each for its slot's next task
 * instead, without a time limit and without forwarding. */
#ifndef MANAGER_STORE_WITHDRAWN_H
#define MANAGER_STORE_WITHDRAWN_H

#include "manager/store/store.h"

#define WITHDRAWN_LABEL   "swarm.endpoint.hold" /* a duration; "0s" turns it off */
#define WITHDRAWN_HOLD_NS INT64_C(60000000000)  /* without the label: four polls of Traefik */

/* Beyond these limits the oldest address is freed at once. The second bounds a crash loop. */
#define WITHDRAWN_SERVICE_MAX 1024u
#define WITHDRAWN_SLOT_MAX    8u /* on each network */

/* How long the service keeps an address. 0: not at all, as for jobs and standalone containers. */
int64_t withdrawn_hold_ns(const struct service *svc);

bool withdrawn_has(const struct service *svc, struct id network, uint32_t address);

/* ---- for the store's operations only */

/* A task that was in the state `last` until `at_ns` has ended: each of its addresses passes to its
 * service, or is freed. */
void withdrawn_add(struct store *s, const struct task *t, TaskState last, int64_t at_ns);
/* The task has just been given its addresses. Those that its service held are never free. */
void withdrawn_pass_on(struct store *s, const struct task *t);
/* A member that has not started exchanges its addresses for those that are kept for its slot. */
void withdrawn_inherit(struct store *s, struct task *t);
void withdrawn_release(struct store *s, const ReleaseAddress *r);
/* The service is about to be removed. */
void withdrawn_free_all(struct store *s, const struct service *svc);

#endif
