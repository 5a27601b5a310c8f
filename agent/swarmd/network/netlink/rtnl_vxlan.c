/* rtnl_vxlan.c - VXLAN devices, and ports of bridges on which nothing is learned; see rtnl.h. */
#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>

#include "agent/swarmd/network/netlink/rtnl_message.h"

/* The kernel hashes each inner flow to a UDP source port, and both hosts track each port as a flow.
 * With all ephemeral ports, a connection adds two conntrack entries on each host, which slow down
 * every scan of the table. A few ports suffice to spread traffic over receive queues and paths.
 * Untracked packets would not pass a firewall that accepts the port by `ct state new`. */
#define SOURCE_PORT_FIRST 50000 /* in the range that RFC 7348, section 5 recommends */
#define SOURCE_PORT_LAST  50063 /* some kernels leave it out */

static void put_local(struct nlmsghdr *nlh, struct ip local)
{
    rtnl_put_ip(nlh, local.family == AF_INET ? IFLA_VXLAN_LOCAL : IFLA_VXLAN_LOCAL6, local);
}

int rtnl_vxlan_new(struct rtnl *r, const char *name, const uint8_t mac[6], unsigned mtu,
                   unsigned bridge_index, const struct rtnl_vxlan *v, struct err *e)
{
    struct nlmsghdr *nlh = rtnl_begin_link(r, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, 0);
    mnl_attr_put_strz(nlh, IFLA_IFNAME, name);
    mnl_attr_put(nlh, IFLA_ADDRESS, 6, mac);
    mnl_attr_put_u32(nlh, IFLA_MTU, mtu);
    mnl_attr_put_u32(nlh, IFLA_MASTER, bridge_index);
    struct nlattr *info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);
    mnl_attr_put_strz(nlh, IFLA_INFO_KIND, "vxlan");
    struct nlattr *data = mnl_attr_nest_start(nlh, IFLA_INFO_DATA);
    mnl_attr_put_u32(nlh, IFLA_VXLAN_ID, v->vni);
    mnl_attr_put_u16(nlh, IFLA_VXLAN_PORT, htons(v->port));
    struct ifla_vxlan_port_range sources = {.low = htons(SOURCE_PORT_FIRST),
                                            .high = htons(SOURCE_PORT_LAST)};
    mnl_attr_put(nlh, IFLA_VXLAN_PORT_RANGE, sizeof(sources), &sources);
    mnl_attr_put_u8(nlh, IFLA_VXLAN_LEARNING, v->learns);
    mnl_attr_put_u8(nlh, IFLA_VXLAN_PROXY, v->answers);
    put_local(nlh, v->local);
    mnl_attr_nest_end(nlh, data);
    mnl_attr_nest_end(nlh, info);
    int error = rtnl_talk_acked(r, nlh);
    return error == 0 ? 0 : err_errno(e, error, "create VXLAN device %s", name);
}

int rtnl_vxlan_set_local(struct rtnl *r, unsigned index, struct ip local, struct err *e)
{
    struct nlmsghdr *nlh = rtnl_begin_link(r, RTM_NEWLINK, 0, index);
    struct nlattr *info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);
    mnl_attr_put_strz(nlh, IFLA_INFO_KIND, "vxlan");
    struct nlattr *data = mnl_attr_nest_start(nlh, IFLA_INFO_DATA);
    put_local(nlh, local);
    mnl_attr_nest_end(nlh, data);
    mnl_attr_nest_end(nlh, info);
    int error = rtnl_talk_acked(r, nlh);
    return error == 0 ? 0 : err_errno(e, error, "send VXLAN packets from %s", ip_text(local).s);
}

int rtnl_port_set(struct rtnl *r, unsigned index, unsigned bridge_index, enum rtnl_port_role role,
                  struct err *e)
{
    struct nlmsghdr *nlh = rtnl_begin_link(r, RTM_SETLINK, 0, index);
    mnl_attr_put_u32(nlh, IFLA_MASTER, bridge_index);
    int error = rtnl_talk_acked(r, nlh);
    if (error != 0)
        return err_errno(e, error, "connect interface %u to bridge %u", index, bridge_index);

    uint8_t hears_all = role != RTNL_PORT_QUIET;
    nlh = rtnl_begin_link(r, RTM_NEWLINK, 0, index);
    struct nlattr *info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);
    mnl_attr_put_strz(nlh, IFLA_INFO_SLAVE_KIND, "bridge");
    struct nlattr *data = mnl_attr_nest_start(nlh, IFLA_INFO_SLAVE_DATA);
    mnl_attr_put_u8(nlh, IFLA_BRPORT_LEARNING, 0);
    mnl_attr_put_u8(nlh, IFLA_BRPORT_UNICAST_FLOOD, 0);
    mnl_attr_put_u8(nlh, IFLA_BRPORT_MCAST_FLOOD, hears_all);
    mnl_attr_put_u8(nlh, IFLA_BRPORT_BCAST_FLOOD, hears_all);
    mnl_attr_put_u8(nlh, IFLA_BRPORT_ISOLATED, role == RTNL_PORT_ALONE);
    mnl_attr_nest_end(nlh, data);
    mnl_attr_nest_end(nlh, info);
    error = rtnl_talk_acked(r, nlh);
    return error == 0 ? 0 : err_errno(e, error, "set up port %u of bridge %u", index, bridge_index);
}
