/* vip_internal.h - what vip_table.c writes and vip_read.c reads. */
#ifndef AGENT_NETWORK_OVERLAY_VIP_INTERNAL_H
#define AGENT_NETWORK_OVERLAY_VIP_INTERNAL_H

#include "agent/swarmd/network/overlay/balancer/vip_table.h"

#define VIP_REFUSE "refuse"

#define VIP_FAMILIES 2
extern const struct vip_family {
    uint8_t af, bytes; /* of an address */
    uint32_t type;     /* enum nft_type */
    const char *to;    /* the map from addresses to chains */
    const char *tasks; /* and that from a service's address and a number to a task's */
} vip_families[VIP_FAMILIES];

struct vip_chain {
    char name[64];
};
struct vip_chain vip_chain_of_service(struct ip vip4);
struct vip_chain vip_chain_of_dns(uint16_t port);

uint64_t vip_hash_of_task(struct ip task);

#endif
