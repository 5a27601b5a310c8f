/* peers.h - the other members of a cluster that has one service for each (store/member.h).
 *
 * Their tasks count as tasks of the service that is being placed, so members spread as replicas do.
 * Peers run the same image, are in one stack or on one network, and share no volume. Those whose
 * names differ only in a number weigh more: redis1 would rather be with sentinel2 than with redis2.
 */
#ifndef MANAGER_SCHEDULER_PEERS_H
#define MANAGER_SCHEDULER_PEERS_H

#include "manager/scheduler/views/nodeset.h"

#define PEERS_MAX                                                                                  \
    64u /* more services of one image are taken for tenants, and not for a cluster                 \
         */

struct peers {
    struct peer {
        struct partner service;
        uint32_t weight;
    } * v; /* the caller frees it */
    size_t n;
};

struct peers peers_of(const struct nodeset *set, const ServiceSpec *spec);
/* The weight of their tasks on the node. */
uint32_t peers_load(const struct peers *peers, const struct node_view *v);
/* The name of the closest peer with a task on the node; NULL: none. */
const char *peers_name_on(const struct peers *peers, const struct node_view *v);

#endif
