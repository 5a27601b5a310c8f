/* sandbox.c - see sandbox.h. */
#include "agent/swarmd/network/overlay/dataplane/sandbox.h"

#include <stdio.h>
#include <string.h>

#include "agent/swarmd/network/overlay/vxlan/ifname.h"
#include "agent/swarmd/network/underlay/underlay.h"
#include "common/mem.h"

#define NAME_TRIES 1000

static bool find_by_peer(struct rtnl *host, struct rtnl *in, const struct seat *s,
                         struct rtnl_link *ret)
{
    struct rtnl_link port;
    const struct ifname name = ifname_member(s->wire->spec.vni, s->member.number);
    return rtnl_link_find(host, name.s, &port, NULL) == 0 && port.peer != 0 &&
           rtnl_link_get(in, port.peer, ret, NULL) == 0 && ret->peer == port.index;
}

static bool find_by_address(struct rtnl *in, const struct member *m, struct rtnl_link *ret)
{
    unsigned index = 0;
    return rtnl_address_find(in, ip_is_none(m->v4.ip) ? m->v6.ip : m->v4.ip, &index, NULL) == 0 &&
           rtnl_link_get(in, index, ret, NULL) == 0;
}

static bool is_intact(struct rtnl *in, const struct member *m)
{
    struct rtnl_link link;
    return find_by_address(in, m, &link) && link.up && strcmp(link.name, m->ifname) == 0;
}

int sandbox_adopt_name(struct rtnl *host, struct seat *s, int home_fd, struct err *e)
{
    CLEANUP(rtnl_freep) struct rtnl *in = NULL;
    struct member *m = &s->member;
    struct rtnl_link link;
    int rv = rtnl_open_in(s->guest->netns_fd, home_fd, &in, e);
    if (rv < 0)
        return rv;
    if (s->wire->network->underlay != NULL &&
        underlay_find(s->wire->network, s->guest->netns_fd, home_fd, &link, NULL) == 0)
        return 0; /* underlay_seat_connect() takes its name, and leaves it as it is */
    if (find_by_peer(host, in, s, &link) || find_by_address(in, m, &link)) {
        memcpy(m->ifname, link.name, sizeof(m->ifname));
        s->guest->has_lost_routes |= !is_intact(in, m);
        return 0;
    }
    s->guest->has_lost_routes = true;
    for (unsigned i = 0; i < NAME_TRIES && rtnl_link_find(in, m->ifname, &link, NULL) == 0; i++)
        (void)snprintf(m->ifname, sizeof(m->ifname), "eth%u", i);
    return 0;
}

bool sandbox_has_lost_route(const struct seat *s, int home_fd)
{
    CLEANUP(rtnl_freep) struct rtnl *in = NULL;
    bool carries_route = false;
    for (size_t i = 0; i < OVERLAY_ROUTES; i++)
        carries_route |= strcmp(s->guest->routes[i].ifname, s->member.ifname) == 0;
    return carries_route && rtnl_open_in(s->guest->netns_fd, home_fd, &in, NULL) == 0 &&
           !is_intact(in, &s->member);
}

void sandbox_forget_routes(const struct seat *s)
{
    for (size_t i = 0; s->guest != NULL && i < OVERLAY_ROUTES; i++)
        if (strcmp(s->guest->routes[i].ifname, s->member.ifname) == 0)
            s->guest->routes[i] = (struct overlay_route){0};
}

int sandbox_set_routes(struct guest *g, int home_fd, struct err *e)
{
    CLEANUP(rtnl_freep) struct rtnl *in = NULL;
    int rv = rtnl_open_in(g->netns_fd, home_fd, &in, e);
    for (size_t i = 0; rv == 0 && i < OVERLAY_ROUTES; i++) {
        const struct overlay_route *route = &g->routes[i];
        struct rtnl_link link;
        if (route->ifname[0] == '\0')
            continue;
        rv = rtnl_link_find(in, route->ifname, &link, e);
        if (rv == 0)
            rv = rtnl_default_route_replace(in, i == OVERLAY_ROUTE_IPV4 ? AF_INET : AF_INET6,
                                            link.index, route->via, e);
    }
    g->has_lost_routes = rv < 0;
    return rv < 0 ? err_wrap(e, "container %.12s", g->id) : 0;
}
