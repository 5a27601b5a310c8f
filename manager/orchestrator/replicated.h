/* replicated.h - services with a number of replicas.
 *
 * A replica has a slot, 1.., and keeps it: a slot is in use while it has a record that is not to be
 * removed. More replicas take the lowest slots that are free. Fewer give up slots in this order:
 * those that do not run, then those on the node with most of the service, then the highest.
 * A service with local volumes gives up the highest. */
#ifndef MANAGER_ORCHESTRATOR_REPLICATED_H
#define MANAGER_ORCHESTRATOR_REPLICATED_H

#include "manager/orchestrator/cell.h"

/* The whole service: number of slots, each slot, the update. True: the change is full, once more.
 */
bool replicated_decide(struct deciding *d, const struct service *svc);
/* One slot that is in use. */
void replicated_decide_slot(struct deciding *d, const struct service *svc, uint64_t slot);

/* A slot in use, for the choice which to give up. */
struct slot_use {
    uint64_t slot;
    bool runs;
    struct id node_id;
    uint32_t rank; /* how many of the service's lower slots run on that node: set by the choice */
};

/* Sorts `slots` so that the first ones are to be given up first. */
void replicated_order_by_worth(struct slot_use *slots, size_t n);

#endif
