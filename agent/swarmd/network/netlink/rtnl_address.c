/* rtnl_address.c - addresses of either family, and what is behind a link; see rtnl.h. */
#include <errno.h>
#include <linux/if_addr.h>
#include <linux/rtnetlink.h>
#include <stdbool.h>
#include <stdlib.h>

#include "agent/swarmd/network/netlink/attrs.h"
#include "agent/swarmd/network/netlink/rtnl_message.h"
#include "common/mem.h"

int rtnl_address_add(struct rtnl *r, unsigned index, struct cidr address, struct err *e)
{
    struct nlmsghdr *nlh = rtnl_begin(r, RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL);
    struct ifaddrmsg *ifa = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifa));
    ifa->ifa_family = address.ip.family;
    ifa->ifa_prefixlen = address.bits;
    ifa->ifa_scope = RT_SCOPE_UNIVERSE;
    ifa->ifa_index = index;
    rtnl_put_ip(nlh, IFA_LOCAL, address.ip);
    rtnl_put_ip(nlh, IFA_ADDRESS, address.ip);
    if (address.ip.family == AF_INET && address.bits < 32)
        rtnl_put_ip(nlh, IFA_BROADCAST, cidr_last(address));
    if (address.ip.family == AF_INET6)
        mnl_attr_put_u32(nlh, IFA_FLAGS, IFA_F_NODAD);
    int error = rtnl_talk_acked(r, nlh);
    return error == 0 || error == EEXIST
               ? 0
               : err_errno(e, error, "add address %s", cidr_text(address).s);
}

int rtnl_address_del(struct rtnl *r, unsigned index, struct cidr address, struct err *e)
{
    struct nlmsghdr *nlh = rtnl_begin(r, RTM_DELADDR, 0);
    struct ifaddrmsg *ifa = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifa));
    ifa->ifa_family = address.ip.family;
    ifa->ifa_prefixlen = address.bits;
    ifa->ifa_index = index;
    rtnl_put_ip(nlh, IFA_LOCAL, address.ip);
    int error = rtnl_talk_acked(r, nlh);
    return error == 0 || error == EADDRNOTAVAIL
               ? 0
               : err_errno(e, error, "delete address %s", cidr_text(address).s);
}

struct owned {
    struct ip ip;
    unsigned index;
};

static int on_address(const struct nlmsghdr *nlh, void *arg)
{
    const struct ifaddrmsg *ifa = mnl_nlmsg_get_payload(nlh);
    struct attrs t = attrs_of(nlh, sizeof(*ifa));
    /* IFA_ADDRESS is the other end's where a link has only two; IPv6 has IFA_LOCAL only there */
    const struct nlattr *a =
        t.by_type[IFA_LOCAL] != NULL ? t.by_type[IFA_LOCAL] : t.by_type[IFA_ADDRESS];
    struct owned *o = rtnl_gather_add(arg);
    o->ip = rtnl_ip_of(a);
    o->index = ifa->ifa_index;
    return MNL_CB_OK;
}

int rtnl_address_find(struct rtnl *r, struct ip address, unsigned *ret_index, struct err *e)
{
    struct rtnl_gather g = {.item_size = sizeof(struct owned)};
    struct nlmsghdr *nlh = rtnl_begin(r, RTM_GETADDR, NLM_F_DUMP);
    struct ifaddrmsg *ifa = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifa));
    ifa->ifa_family = address.family;
    int rv = rtnl_dump(r, nlh, on_address, &g, e);
    CLEANUP(freep) struct owned *all = (struct owned *)g.items;
    if (rv < 0)
        return err_wrap(e, "list addresses");
    for (size_t i = 0; i < g.len; i++)
        if (ip_equal(all[i].ip, address)) {
            *ret_index = all[i].index;
            return 0;
        }
    return err_set(e, ERR_NOT_FOUND, "no interface has the address %s", ip_text(address).s);
}

static int on_way(const struct nlmsghdr *nlh, void *arg)
{
    const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
    *(bool *)arg = rtm->rtm_type == RTN_LOCAL;
    return MNL_CB_OK;
}

bool rtnl_address_is_ready(struct rtnl *r, struct ip address)
{
    bool ready = false;
    struct nlmsghdr *nlh = rtnl_begin(r, RTM_GETROUTE, NLM_F_ACK);
    struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));
    rtm->rtm_family = address.family;
    rtm->rtm_dst_len = address.family == AF_INET ? 32 : 128;
    rtnl_put_ip(nlh, RTA_DST, address);
    return rtnl_talk(r, nlh, on_way, &ready) == 0 && ready;
}

int rtnl_link_route_add(struct rtnl *r, unsigned index, struct cidr network, struct err *e)
{
    struct nlmsghdr *nlh = rtnl_begin(r, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_EXCL);
    struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));
    rtm->rtm_family = network.ip.family;
    rtm->rtm_dst_len = network.bits;
    rtm->rtm_table = RT_TABLE_MAIN;
    rtm->rtm_protocol = RTPROT_STATIC;
    rtm->rtm_scope = RT_SCOPE_LINK;
    rtm->rtm_type = RTN_UNICAST;
    rtnl_put_ip(nlh, RTA_DST, cidr_network(network).ip);
    mnl_attr_put_u32(nlh, RTA_OIF, index);
    int error = rtnl_talk_acked(r, nlh);
    return error == 0 || error == EEXIST
               ? 0
               : err_errno(e, error, "add route to %s", cidr_text(cidr_network(network)).s);
}
