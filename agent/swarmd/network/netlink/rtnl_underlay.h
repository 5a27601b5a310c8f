/* rtnl_underlay.h - the kinds of link that macvlan and ipvlan networks are made of. As rtnl.h.
 *
 * Each is created down, in the interface group `group`, by which its owner finds it again.
 * ERR_UNIMPLEMENTED: the kernel lacks that kind. */
#ifndef AGENT_NETWORK_RTNL_UNDERLAY_H
#define AGENT_NETWORK_RTNL_UNDERLAY_H

#include "agent/swarmd/network/netlink/rtnl.h"
#include "proto/objects.pb-c.h"

int rtnl_dummy_new(struct rtnl *r, const char *name, uint32_t group, struct err *e);
int rtnl_vlan_new(struct rtnl *r, const char *name, uint32_t group, unsigned parent_index,
                  uint16_t vlan_id, struct err *e);

struct rtnl_underlay {
    const Underlay *underlay; /* macvlan or ipvlan, and its mode */
    unsigned parent_index;
    int netns_fd;
    const char *name; /* there; "%d" in it is the lowest free number */
    uint32_t group;
    const uint8_t *mac; /* 6 bytes; NULL: the kernel chooses */
    unsigned mtu;       /* 0: the parent's */
};
int rtnl_underlay_new(struct rtnl *r, const struct rtnl_underlay *u, struct err *e);

/* It must be down. */
int rtnl_link_rename(struct rtnl *r, unsigned index, const char *name, struct err *e);
/* As rtnl_link_up(), with the IPv6 link-local address that a host on a LAN needs. */
int rtnl_link_up_on_lan(struct rtnl *r, unsigned index, struct err *e);

#endif
