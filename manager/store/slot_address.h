/* slot_address.h - services whose slots keep their addresses from one task to the next.
 *
 *     task's ── it ends ──► service's (withdrawn.h) ── allocated ──► the slot's next task
 *
 * An address has one owner at a time. For a global service the node takes the place of the slot.
 * The ingress network has no such addresses.
 *
 * With the label, a slot's new task stays NEW until the old one has ended, and the service always
 * stops first. A task that must leave a node that is down is ORPHANED, which ends it.
 *
 * A member (member.h) needs no label, and nothing waits for its address. Its new task gets a
 * provisional one, so that images and volumes are copied while the old task serves. It inherits the
 * slot's address when it is assigned, or released from READY. If the old task has not ended by
 * then, the provisional address becomes the slot's. */
#ifndef MANAGER_STORE_SLOT_ADDRESS_H
#define MANAGER_STORE_SLOT_ADDRESS_H

#include "manager/store/store.h"

#define SLOT_ADDRESS_LABEL "swarm.endpoint.stable" /* a boolean */

#define SLOT_ADDRESS_REPLICAS_MAX 1024u /* kept addresses are searched one by one */

/* Does the spec ask for it? Not with a label that an older release stored, and we would refuse. */
bool slot_address_is_asked_for(const ServiceSpec *spec);
/* The same, and every manager understands it. */
bool slot_address_is_on(const struct store *s, const struct service *svc);

/* Are its tasks members, with no label that says what becomes of their addresses? */
bool slot_address_is_implied(const ServiceSpec *spec);
/* The same, and every manager passes their addresses on. */
bool slot_address_is_inherited(const struct store *s, const struct service *svc);
/* Has the slot of `t` another address on the network, kept or in use by an older task? */
bool slot_address_is_provisional(const struct store *s, const struct task *t, struct id network);
/* Lets the held task inherit its slot's addresses, if there are any. Call it before the release. */
void slot_address_hand_over(Change *c, const struct store *s, const struct task *t);

/* The task that must end before the NEW task `t` can have its slot's addresses, or NULL. */
const struct task *slot_address_blocker(const struct store *s, const struct task *t);
/* The address that the service holds for the slot of `t`; 0: none. */
uint32_t slot_address_kept_for(const struct service *svc, const struct task *t, struct id network);
/* Will a task of the service get this address? Not if its slot is gone or has another. */
bool slot_address_is_awaited(const struct store *s, const struct service *svc,
                             const WithdrawnAddress *w);

struct slot_address {
    uint64_t slot;
    struct id node; /* of a global service only */
    struct id task; /* none: the service holds it for the next one */
    const struct resource *network;
    uint32_t number;
};

/* All of the service's, by slot. The caller frees the array. */
struct slot_address *slot_address_list(const struct store *s, const struct service *svc,
                                       size_t *ret_n);

#endif
