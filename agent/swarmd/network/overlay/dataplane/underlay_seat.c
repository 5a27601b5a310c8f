/* underlay_seat.c - see underlay_seat.h. */
#include "agent/swarmd/network/overlay/dataplane/underlay_seat.h"

#include <string.h>

#include "agent/swarmd/network/overlay/dataplane/sandbox.h"
#include "agent/swarmd/network/underlay/underlay.h"
#include "common/mem.h"

int underlay_seat_connect(struct rtnl *host, struct seat *s, int home_fd, struct err *e)
{
    struct member *m = &s->member;
    const struct underlay_endpoint endpoint = {.network = s->wire->network,
                                               .ifname = m->ifname,
                                               .v4 = m->v4,
                                               .v6 = m->v6,
                                               .mac = m->mac,
                                               .settings = &m->settings};
    struct rtnl_link link;
    bool has_lost_route = false;
    int rv = underlay_find(endpoint.network, s->guest->netns_fd, home_fd, &link, e);
    if (rv == ERR_NOT_FOUND)
        has_lost_route = sandbox_has_lost_route(s, home_fd);
    rv = underlay_connect(host, &endpoint, s->guest->netns_fd, home_fd, &link, e);
    if (rv < 0)
        return rv;
    memcpy(m->ifname, link.name, sizeof(m->ifname));
    memcpy(m->mac, link.mac, sizeof(m->mac));
    s->wire->device.mtu = link.mtu;
    return has_lost_route ? sandbox_set_routes(s->guest, home_fd, e) : 0;
}

int underlay_seat_sweep(const struct guest *g, int home_fd, struct err *e)
{
    CLEANUP(freep) uint32_t *kept = xcalloc(g->n + 1, sizeof(*kept));
    size_t n = 0;
    for (size_t i = 0; i < g->n; i++)
        if (g->seats[i].wire->network->underlay != NULL)
            kept[n++] = g->seats[i].wire->network->vni;
    return underlay_sweep(kept, n, g->netns_fd, home_fd, e);
}
