/* home.c - see home.h. */
#include "agent/swarmd/network/overlay/vxlan/home.h"

#include <stdlib.h>
#include <string.h>

#include "agent/swarmd/network/overlay/vxlan/device.h"
#include "common/mem.h"

static bool is_same(struct cidr a, struct cidr b)
{
    return ip_equal(a.ip, b.ip) && a.bits == b.bits;
}

/* From here the kernel asks for a task's MAC on behalf of a client. */
static struct cidr link_local_of(const struct device_home *home)
{
    struct cidr c = {.ip = {AF_INET6, {0xfe, 0x80}}, .bits = 64};
    memcpy(c.ip.b + 12, home->v4.ip.b, 4);
    return c;
}

/* As it had them when this host had another number. */
static int delete_others(struct rtnl *r, const struct rtnl_link *bridge,
                         const struct device_home *home, struct err *e)
{
    CLEANUP(freep) struct local_address *all = NULL;
    size_t n = 0;
    int rv = ip_local_addresses(&all, &n, e);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        struct cidr c = all[i].cidr;
        if (strcmp(all[i].name, bridge->name) == 0 && !is_same(c, home->v4) &&
            !is_same(c, home->v6) && !is_same(c, link_local_of(home)))
            rv = rtnl_address_del(r, bridge->index, c, e);
    }
    return rv;
}

int home_ensure(struct rtnl *r, const struct rtnl_link *bridge, const struct device_home *home,
                bool has_ipv6, struct err *e)
{
    int rv = delete_others(r, bridge, home, e);
    if (rv == 0)
        rv = rtnl_address_add(r, bridge->index, home->v4, e);
    for (size_t i = 0; rv == 0 && i < home->n_subnets; i++)
        rv = rtnl_link_route_add(r, bridge->index, home->subnets[i], e);
    if (rv == 0 && has_ipv6)
        rv = rtnl_address_add(r, bridge->index, home->v6, e);
    if (rv == 0 && has_ipv6)
        rv = rtnl_address_add(r, bridge->index, link_local_of(home), e);
    if (rv == 0 && has_ipv6)
        rv = rtnl_take_loopback_ipv6(r, bridge->index, e);
    return rv;
}
