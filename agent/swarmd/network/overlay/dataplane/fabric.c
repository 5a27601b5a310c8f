/* fabric.c - see fabric.h. */
#include "agent/swarmd/network/overlay/dataplane/fabric.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <uv.h>

#include "agent/swarmd/network/netlink/netns.h"
#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/overlay/dataplane/bridges.h"
#include "agent/swarmd/network/overlay/dataplane/dns_sockets.h"
#include "agent/swarmd/network/overlay/dataplane/guest.h"
#include "agent/swarmd/network/overlay/dataplane/guest_policy.h"
#include "agent/swarmd/network/overlay/dataplane/publish.h"
#include "agent/swarmd/network/overlay/dataplane/sandbox.h"
#include "agent/swarmd/network/overlay/dataplane/survey.h"
#include "agent/swarmd/network/overlay/dataplane/underlay_seat.h"
#include "agent/swarmd/network/overlay/dataplane/wire.h"
#include "agent/swarmd/network/overlay/gateway/gateway.h"
#include "agent/swarmd/network/overlay/ingress/way_back.h"
#include "agent/swarmd/network/overlay/vxlan/esp.h"
#include "agent/swarmd/network/overlay/vxlan/guard.h"
#include "agent/swarmd/network/overlay/vxlan/ifname.h"
#include "agent/swarmd/network/underlay/underlay.h"
#include "common/log.h"
#include "common/mem.h"
#include "proto/network/bridge_options.h"
#include "proto/network/network_address.h"

#define SYNC_REST 100 /* times as long as it took */

struct fabric {
    int home_fd; /* our own network namespace */
    struct rtnl *rtnl;
    struct nft *nft;
    struct ingress *ingress;
    struct esp *esp;
    struct bridges bridges;
    char *default_bridge;
    bool knows_bridges; /* before that, the rules of an earlier swarmd stay */
    struct map wires;   /* by network id */
    struct map guests;  /* by container id */
    bool is_swept;      /* what is here and unknown to us is nobody's any more ... */
    bool has_strays;    /* ... but for containers that could not be taken in */
};

int fabric_open(struct fabric **ret, const struct overlay_options *opt, struct err *e)
{
    const struct ingress_options ingress = {opt->state_dir, opt->bridge};
    struct fabric *f = xcalloc(1, sizeof(*f));
    map_init(&f->wires, 0);
    map_init(&f->guests, 0);
    f->home_fd = netns_own(e);
    int rv = f->home_fd < 0 ? f->home_fd : rtnl_open(&f->rtnl, e);
    if (rv == 0)
        rv = nft_open_bridge(&f->nft, e);
    if (rv == 0)
        rv = fabric_guard(f, GUARD_PORT, e);
    if (rv == 0)
        rv = ingress_open(&f->ingress, &ingress, e);
    if (rv == 0)
        rv = esp_open(&f->esp, e);
    if (rv == 0)
        rv = gateways_open(&f->bridges.gateways, opt->state_dir, e);
    f->bridges.rtnl = f->rtnl;
    f->bridges.wires = &f->wires;
    f->default_bridge = xstrdup(opt->bridge);
    if (rv < 0) {
        fabric_free(f);
        return rv;
    }
    *ret = f;
    return 0;
}

int fabric_guard(struct fabric *f, uint16_t port, struct err *e)
{
    return guard_ensure(f->nft, 0, port, e);
}

static void free_wire(void *w)
{
    wire_free(w);
}

void fabric_free(struct fabric *f)
{
    if (f == NULL)
        return;
    map_done(&f->guests, guest_free);
    map_done(&f->wires, free_wire);
    ingress_free(f->ingress);
    esp_free(f->esp);
    gateways_free(f->bridges.gateways);
    free(f->default_bridge);
    nft_free(f->nft);
    rtnl_free(f->rtnl);
    closep(&f->home_fd);
    free(f);
}

struct esp *fabric_esp(struct fabric *f)
{
    return f->esp;
}

struct guest *fabric_guest(const struct fabric *f, const char *container_id)
{
    return map_gets(&f->guests, container_id);
}

static struct wire *find_wire(const struct fabric *f, struct id id)
{
    return map_get(&f->wires, id.b, ID_BYTES);
}

unsigned fabric_vxlan_index(const struct fabric *f, struct id network_id)
{
    const struct wire *w = find_wire(f, network_id);
    return w != NULL ? w->device.vxlan_index : 0;
}

/* Where many things are to be done, one that fails keeps none of the others from it. The first is
 * told. */
struct failure {
    int rv;
    struct err e;
};

static void note(struct failure *f, int rv, const struct err *e)
{
    if (rv < 0 && f->rv == 0)
        *f = (struct failure){rv, *e};
}

static int tell(const struct failure *f, struct err *e)
{
    if (f->rv < 0 && e != NULL)
        *e = f->e;
    return f->rv;
}

/* ---------------------------------------------------------------- changes */

static int connect_seat(struct fabric *f, struct seat *s, struct err *e)
{
    const struct member *m = &s->member;
    if (s->wire->network->underlay != NULL)
        return underlay_seat_connect(f->rtnl, s, f->home_fd, e);
    bool has_lost_route = sandbox_has_lost_route(s, f->home_fd);
    int rv = member_connect(f->rtnl, f->nft, &s->wire->device, m, s->guest->id, s->guest->netns_fd,
                            f->home_fd, e);
    if (rv == 0 && has_lost_route)
        rv = sandbox_set_routes(s->guest, f->home_fd, e);
    return rv < 0 || !s->wire->network->ingress ? rv : publish_seat(s, f->home_fd, e);
}

/* The kernel reads a table of 100,000 rows out in seconds, in which nothing else is done: so it
 * gets time in between. */
static int sync_rows(struct fabric *f, struct wire *w, size_t *ret_mended, struct err *e)
{
    size_t n = 0;
    uint64_t began = uv_hrtime();
    if (w->network->local || (!w->device.emptied && !w->is_doubted && began < w->next_sync_ns))
        return 0;
    CLEANUP(freep) struct device_row *rows = wire_rows(w, &n);
    int rv = w->only_adds ? device_rows_add(f->rtnl, &w->device, rows, n, e)
                          : device_sync(f->rtnl, &w->device, rows, n, ret_mended, e);
    uint64_t ended = uv_hrtime();
    w->next_sync_ns = ended + SYNC_REST * (ended - began);
    w->is_doubted = rv < 0;
    return rv;
}

/* Makes all of it what it should be: bridge and VXLAN, containers' interfaces, every row. What is
 * so already is left alone. `ret_mended` counts rows that were not there. */
static int raise_wire(struct fabric *f, struct wire *w, size_t *ret_mended, struct err *e)
{
    struct failure failure = {0};
    struct err why = {0};
    const unsigned bridge_index = w->device.bridge_index;
    int rv = 0;
    w->spec.default_bridge = f->default_bridge;
    if (w->spec.is_encrypted) /* before there is a device that could send in clear */
        rv = esp_guard(f->esp, w->spec.local.family, w->spec.port, e);
    if (rv == 0 && w->network->underlay == NULL)
        rv = device_ensure(f->rtnl, f->nft, &w->spec, &w->device, e);
    if (rv < 0)
        return rv;
    if (network_is_bridge(w->network) && w->device.bridge_index != bridge_index)
        f->bridges.is_stale = f->knows_bridges = true;
    LIST_FOR_EACH(s, &w->seats, struct seat, link)
        note(&failure, connect_seat(f, s, &why), &why);
    note(&failure, sync_rows(f, w, ret_mended, &why), &why);
    return tell(&failure, e);
}

/* Of a change the services that a container knows. */
static void leads_of_change(struct leads *l, const struct seat *seat, const struct fabric_change *c)
{
    for (size_t i = 0; i < c->n_services; i++)
        if (seat_has_all_vips(seat) || numbers_has(&seat->told, c->services[i].vip))
            leads_add_for(l, seat, &c->services[i]);
}

static int lead(struct balancer *b, const struct leads *l, const struct wire_news *news,
                struct err *e)
{
    int rv = news->n_back > 0 ? balancer_welcome(b, news->back, news->n_back, e) : 0;
    if (rv == 0 &&
        l->n_unset > 0) /* first: a VIP and a forward may follow each other at an address */
        rv = balancer_unset(b, l->unset, l->n_unset, e);
    if (rv == 0 && l->n_set > 0)
        rv = balancer_set(b, l->set, l->n_set, e);
    if (rv == 0 && news->n_gone > 0) /* last: who connects again is led elsewhere */
        rv = balancer_reset(b, news->gone, news->n_gone, e);
    if (rv == 0 && news->n_passed > 0) /* after a power cut, nobody else would end them */
        rv = balancer_end_flows(b, news->passed, news->n_passed, CONNTRACK_ALL, e);
    return rv;
}

static void lead_all(struct wire *w, const struct fabric_change *c, const struct wire_news *news,
                     struct failure *failure)
{
    struct leads all = {0};
    if (w->network->ingress) /* where tasks are nothing to each other */
        return;
    bool is_same_for_all = !w->is_large && news->forwards.n == 0;
    for (size_t i = 0; i < c->n_services; i++)
        is_same_for_all = is_same_for_all && !c->services[i].is_sticky;
    for (size_t i = 0; is_same_for_all && i < c->n_services; i++)
        leads_add(&all, w, &c->services[i]);
    LIST_FOR_EACH(seat, &w->seats, struct seat, link) {
        struct err e = {0};
        struct leads known = {0};
        if (!is_same_for_all)
            leads_of_change(&known, seat, c);
        for (size_t i = 0; i < news->forwards.n; i++)
            leads_add_forward(&known, seat, news->forwards.v[i]);
        int rv = lead(seat->guest->balancer, is_same_for_all ? &all : &known, news, &e);
        if (rv < 0)
            err_wrap(&e, "container %.12s", seat->guest->id);
        note(failure, rv, &e);
        leads_done(&known);
    }
    leads_done(&all);
}

/* Call it once no service routes to these tasks, so that a repeated SYN reaches another. */
static void end_flows(struct fabric *f, const struct wire *w, const struct fabric_change *c,
                      enum row_health verdict, struct failure *failure)
{
    const enum conntrack_scope scope = verdict == ROW_LOST ? CONNTRACK_ALL : CONNTRACK_MOVABLE;
    struct err e = {0};
    size_t n = 0;
    CLEANUP(freep) struct ip *ips = wire_ips_judged(w, c, verdict, &n);
    if (n > 0 && w->network->ingress)
        note(failure, ingress_end_flows(f->ingress, ips, n, scope, &e), &e);
    else if (n > 0)
        LIST_FOR_EACH(s, &w->seats, struct seat, link)
            note(failure, balancer_end_flows(s->guest->balancer, ips, n, scope, &e), &e);
}

/* What an earlier swarmd has set counts no more where it differs. */
static int end_keeping(struct fabric *f, struct wire *w, struct err *e)
{
    struct failure failure = {0};
    struct err why = {0};
    size_t mended = 0;
    w->is_doubted = true;
    note(&failure, raise_wire(f, w, &mended, &why), &why);
    LIST_FOR_EACH(s, &w->seats, struct seat, link) {
        note(&failure, guest_recall(s->guest, &why), &why);
        note(&failure, guest_lead_all(s->guest, &why), &why);
    }
    return tell(&failure, e);
}

int fabric_change(struct fabric *f, const struct fabric_change *c, struct err *e)
{
    struct failure failure = {0};
    struct wire_news news;
    struct err why = {0};
    size_t mended = 0;
    struct wire *w = find_wire(f, c->network_id);
    bool is_new = w == NULL;
    if (is_new && c->network == NULL)
        return 0;
    if (is_new) {
        w = wire_new(c->network_id);
        w->only_adds = c->only_adds;
        map_set(&f->wires, w->id.b, ID_BYTES, w);
    }
    bool ends_keeping = w->only_adds && !c->only_adds;
    w->only_adds = w->only_adds && c->only_adds;
    wire_take(w, c, &news);
    for (size_t i = 0; i < c->n_policies; i++) { /* before a new owner of an address is routed */
        struct guest *g = fabric_guest(f, c->policies[i].container_id);
        if (g != NULL)
            note(&failure, guest_policy_update(g, &c->policies[i].update, &why), &why);
    }
    if (c->network != NULL)
        note(&failure, raise_wire(f, w, &mended, &why), &why);
    if (news.n_replaced > 0)
        note(&failure, device_rows_del(f->rtnl, &w->device, news.replaced, news.n_replaced, &why),
             &why);
    if (news.n_set > 0 && !is_new)
        note(&failure, device_rows_set(f->rtnl, &w->device, news.set, news.n_set, &why), &why);
    w->is_doubted |= failure.rv < 0;
    lead_all(w, c, &news, &failure);
    if (w->network->ingress)
        note(&failure, publish_change(f->ingress, w, f->home_fd, c, &news, &why), &why);
    end_flows(f, w, c, ROW_FAILS, &failure);
    end_flows(f, w, c, ROW_LOST, &failure);
    int rv = 0;
    if (news.n_del > 0) /* after nobody is led there any more */
        rv = device_rows_del(f->rtnl, &w->device, news.del, news.n_del, &why);
    w->is_doubted |= rv < 0;
    note(&failure, rv, &why);
    if (ends_keeping)
        note(&failure, end_keeping(f, w, &why), &why);
    wire_news_done(&news);
    return tell(&failure, e);
}

int fabric_remove(struct fabric *f, struct id network_id, struct err *e)
{
    struct wire *w = find_wire(f, network_id);
    if (w == NULL)
        return 0;
    assert(list_empty(&w->seats));
    struct failure failure = {0};
    struct err why = {0};
    if (w->network->underlay == NULL)
        note(&failure, device_remove(f->rtnl, f->nft, w->spec.vni, &why), &why);
    note(&failure, publish_end(f->ingress, w, &why), &why); /* last: it keeps others out */
    f->bridges.is_stale |= network_is_bridge(w->network);
    map_del(&f->wires, w->id.b, ID_BYTES);
    wire_free(w);
    note(&failure, bridges_apply(&f->bridges, &why), &why);
    return tell(&failure, e);
}

int fabric_tell(struct fabric *f, const char *container_id, struct id network_id, uint32_t vip,
                struct err *e)
{
    const struct guest *g = map_gets(&f->guests, container_id);
    const struct wire *w = find_wire(f, network_id);
    const struct fabric_service *s = w != NULL ? map_get(&w->services, &vip, sizeof(vip)) : NULL;
    int rv = 0;
    for (size_t i = 0; g != NULL && s != NULL && i < g->n; i++) {
        if (g->seats[i].wire != w || seat_has_all_vips(&g->seats[i]) ||
            !numbers_add(&g->seats[i].told, vip))
            continue;
        struct leads l = {0};
        leads_add_for(&l, &g->seats[i], s);
        rv = balancer_set(g->balancer, l.set, l.n_set, e);
        leads_done(&l);
    }
    return rv;
}

/* ---------------------------------------------------------------- containers */

/* Connects g->seats[i], which is empty. After a failure it has its wire if anything is to undo. */
static int guest_take_seat(struct fabric *f, struct guest *g, size_t i,
                           const struct overlay_place *place, struct overlay_interface *ret,
                           struct err *e)
{
    struct seat *s = &g->seats[i];
    struct wire *w = find_wire(f, place->network);
    size_t mended = 0;
    assert(w != NULL); /* it came with a change before this */
    if (w->network->underlay == NULL && w->device.bridge_index == 0 &&
        raise_wire(f, w, &mended, e) < 0)
        return e->code; /* it failed before: this container hears why */
    if (guest_check_room(g, w, e) < 0)
        return e->code;
    s->wire = w;
    s->guest = g;
    s->member = wire_member(w, place->address, place->ifname);
    wire_member_apply(w, &place->settings, &s->member);
    list_add_tail(&w->seats, &s->link);
    if (g->is_adopting && sandbox_adopt_name(f->rtnl, s, f->home_fd, e) < 0)
        return e->code;
    int rv = connect_seat(f, s, e);
    *ret = (struct overlay_interface){
        .network = w->id, .v4 = s->member.v4, .v6 = s->member.v6, .mtu = w->device.mtu};
    memcpy(ret->ifname, s->member.ifname, sizeof(ret->ifname));
    memcpy(ret->mac, s->member.mac, sizeof(ret->mac));
    return rv < 0 ? rv : bridges_admit(&f->bridges, s, e);
}

static int open_balancer(struct fabric *f, struct guest *g, struct overlay_container *c,
                         struct err *e)
{
    int rv = c->dns_udp_fd >= 0
                 ? 0
                 : dns_sockets_open(g->netns_fd, f->home_fd, &c->dns_udp_fd, &c->dns_tcp_fd, e);
    return rv < 0 ? rv
                  : balancer_open(&g->balancer, g->netns_fd, f->home_fd,
                                  dns_sockets_port(c->dns_udp_fd), e);
}

int fabric_attach(struct fabric *f, struct overlay_container *c, const struct policy_update *policy,
                  struct overlay_interface *ret, struct err *e)
{
    struct err ignored;
    int rv = fabric_detach(f, c->id, e); /* from before: it is made anew */
    struct guest *g = xcalloc(1, sizeof(*g));
    g->id = xstrdup(c->id);
    g->netns_fd = fcntl(c->netns_fd, F_DUPFD_CLOEXEC, 0);
    g->seats = xcalloc(c->n + 1, sizeof(*g->seats));
    g->n = c->n;
    g->was_connected = g->is_adopting = c->was_connected;
    g->ports = xmemdup(c->ports, c->n_ports * sizeof(*c->ports));
    g->n_ports = c->n_ports;
    g->needs_all_vips = c->needs_all_vips;
    map_sets(&f->guests, g->id, g);
    if (rv == 0 && g->netns_fd < 0)
        rv = err_errno(e, errno, "the container's network namespace");
    if (rv == 0)
        rv = open_balancer(f, g, c, e);
    if (rv == 0)
        rv = guest_policy_close(g, policy, e);
    for (size_t i = 0; rv == 0 && i < c->n; i++)
        rv = guest_take_seat(f, g, i, &c->places[i], &ret[i], e);
    g->is_adopting = false;
    if (rv == 0)
        rv = guest_policy_update(g, policy, e);
    if (rv == 0 && c->was_connected)
        rv = underlay_seat_sweep(g, f->home_fd, e);
    if (rv == 0)
        rv = guest_recall_gone(g, e);
    if (rv == 0)
        rv = guest_recall(g, e);
    if (rv == 0)
        rv = guest_lead_all(g, e);
    f->has_strays |= rv < 0 && c->was_connected;
    if (rv < 0 && c->was_connected) {
        guest_free(map_dels(&f->guests, c->id)); /* it lives with what it has */
    } else if (rv < 0) {
        (void)fabric_detach(f, c->id, &ignored); /* why it could not be attached is what to tell */
        (void)fabric_delete_detached(f, &ignored); /* it may run on, and want the names again */
    }
    return rv;
}

static int disconnect(struct fabric *f, const struct wire *w, const struct member *m, struct err *e)
{
    return member_disconnect(f->rtnl, f->nft, &w->device, m, e);
}

static int disconnect_seat(struct fabric *f, const struct seat *s, struct err *e)
{
    const Network *n = s->wire->network;
    if (n->underlay != NULL)
        return underlay_disconnect(n, s->guest->netns_fd, f->home_fd, e);
    int rv = disconnect(f, s->wire, &s->member, e);
    if (rv < 0 || map_get(&s->wire->hosts, &s->member.number, sizeof(s->member.number)) == NULL)
        return rv;
    /* The address moved to another host while this one was down, and the port had its entries. */
    size_t mended = 0;
    s->wire->is_doubted = true;
    return sync_rows(f, s->wire, &mended, e);
}

int fabric_detach(struct fabric *f, const char *container_id, struct err *e)
{
    struct failure failure = {0};
    struct err why = {0};
    struct guest *g = map_dels(&f->guests, container_id);
    if (g == NULL)
        return 0;
    for (size_t i = 0; i < g->n; i++) {
        if (g->seats[i].wire == NULL)
            continue;
        bridges_dismiss(&f->bridges, &g->seats[i]);
        note(&failure, disconnect_seat(f, &g->seats[i], &why), &why);
    }
    guest_free(g);
    note(&failure, bridges_apply(&f->bridges, &why), &why);
    return tell(&failure, e);
}

int fabric_set_routes(struct fabric *f, const char *container_id,
                      const struct overlay_route routes[OVERLAY_ROUTES], enum overlay_routing how,
                      struct err *e)
{
    struct guest *g = map_gets(&f->guests, container_id);
    if (g == NULL)
        return 0;
    memcpy(g->routes, routes, sizeof(g->routes));
    return how == OVERLAY_ROUTES_REPLACE || g->has_lost_routes
               ? sandbox_set_routes(g, f->home_fd, e)
               : 0;
}

int fabric_look_again(struct fabric *f, const char *container_id, struct err *e)
{
    const struct guest *g = map_gets(&f->guests, container_id);
    int rv = 0;
    for (size_t i = 0; rv == 0 && g != NULL && i < g->n; i++)
        if (g->seats[i].wire != NULL && g->seats[i].wire->network->ingress)
            rv = connect_seat(f, &g->seats[i], e);
    return rv;
}

int fabric_settle(struct fabric *f, uint64_t *ret_wait_ms, struct err *e)
{
    int rv = ingress_settle(f->ingress, ret_wait_ms, e);
    int deleted = ret_wait_ms == NULL ? fabric_delete_detached(f, e) : 0;
    return rv < 0 ? rv : deleted;
}

int fabric_delete_detached(struct fabric *f, struct err *e)
{
    return device_settle(f->rtnl, e);
}

int fabric_look_at_ports(struct fabric *f, struct err *e)
{
    return ingress_try_ports(f->ingress, e);
}

/* ---------------------------------------------------------------- what others broke */

int fabric_check(struct fabric *f, struct id network_id, struct err *e)
{
    struct failure failure = {0};
    struct err why = {0};
    size_t mended = 0;
    struct wire *w = find_wire(f, network_id);
    if (w == NULL)
        return 0;
    note(&failure, raise_wire(f, w, &mended, &why), &why);
    if (mended > 0)
        log_warn("overlay: VNI %u: %zu kernel entries differed from the desired state -> repaired",
                 w->spec.vni, mended);
    LIST_FOR_EACH(s, &w->seats, struct seat, link) {
        note(&failure, guest_policy_check(s->guest, &why), &why);
        note(&failure, guest_check_balancer(s->guest, &why), &why);
    }
    note(&failure, publish_check(f->ingress, w, &why), &why);
    return tell(&failure, e);
}

int fabric_apply_bridges(struct fabric *f, struct err *e)
{
    return bridges_apply(&f->bridges, e);
}

int fabric_check_bridges(struct fabric *f, struct err *e)
{
    return f->knows_bridges ? bridges_check(&f->bridges, e) : 0;
}

/* ---------------------------------------------------------------- what nobody asked for */

static const struct wire *wire_of_vni(const struct fabric *f, uint32_t vni)
{
    const struct wire *w;
    for (size_t it = 0; (w = map_next(&f->wires, &it, NULL, NULL)) != NULL;)
        if (w->spec.vni == vni && w->network->underlay == NULL)
            return w;
    return NULL;
}

static bool is_taken(const struct wire *w, uint32_t number)
{
    LIST_FOR_EACH(s, &w->seats, struct seat, link)
        if (s->member.number == number)
            return true;
    return false;
}

static int sweep_members(struct fabric *f, const struct wire *w, struct err *e)
{
    CLEANUP(freep) uint32_t *there = NULL;
    size_t n = 0;
    int rv = member_list(f->rtnl, &w->device, &there, &n, e);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        struct member m = wire_member(w, there[i], "");
        if (is_taken(w, there[i]))
            continue;
        rv = disconnect(f, w, &m, e);
        if (rv == 0) /* it may have had other addresses than those of its number */
            rv = guard_forget_port(f->nft, w->spec.vni, ifname_member(w->spec.vni, there[i]).s, e);
    }
    return rv;
}

/* Does this host let clients in? */
static bool is_published(const struct fabric *f)
{
    const struct wire *w;
    for (size_t it = 0; (w = map_next(&f->wires, &it, NULL, NULL)) != NULL;)
        if (w->is_published)
            return true;
    return false;
}

int fabric_sweep(struct fabric *f, struct err *e)
{
    struct failure failure = {0};
    struct err why = {0};
    CLEANUP(freep) uint32_t *vnis = NULL;
    size_t n = 0;
    int rv = device_list(f->rtnl, &vnis, &n, e);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        const struct wire *w = wire_of_vni(f, vnis[i]);
        if (w == NULL)
            log_info("overlay: VNI %u: no local container uses it -> removed", vnis[i]);
        note(&failure,
             w != NULL ? sweep_members(f, w, &why) : device_remove(f->rtnl, f->nft, vnis[i], &why),
             &why);
    }
    if (!is_published(f))
        note(&failure, ingress_close(f->ingress, &why), &why);
    note(&failure, fabric_settle(f, NULL, &why), &why);
    f->is_swept = f->knows_bridges = true;
    note(&failure, bridges_check(&f->bridges, &why), &why);
    return rv < 0 ? rv : tell(&failure, e);
}

/* ---------------------------------------------------------------- for who asks */

/* Networks that could not be taken away when their last container went. */
static int verify_rest(struct fabric *f, struct listing *before, struct err *e)
{
    CLEANUP(freep) uint32_t *vnis = NULL;
    size_t n = 0;
    int rv = device_list(f->rtnl, &vnis, &n, e);
    for (size_t i = 0; rv == 0 && i < n; i++) {
        if (wire_of_vni(f, vnis[i]) != NULL)
            continue;
        listing_add(before, ifname_bridge(vnis[i]).s, "an unused network");
        rv = device_remove(f->rtnl, f->nft, vnis[i], e);
    }
    return rv;
}

int fabric_verify(struct fabric *f, struct fabric_change *all, struct listing *before,
                  struct listing *after, struct err *e)
{
    struct failure failure = {0};
    struct err why = {0};
    struct wire *w = find_wire(f, all->network_id);
    if (w == NULL)
        return id_is_none(all->network_id) && f->is_swept ? verify_rest(f, before, e) : 0;
    int rv = survey(before, f->rtnl, f->nft, w, f->home_fd, e);
    if (rv < 0)
        return rv;
    w->is_doubted = true; /* every row is looked at, however many there are */
    note(&failure, fabric_check(f, all->network_id, &why), &why);
    wire_complete(w, all);
    note(&failure, fabric_change(f, all, &why), &why);
    LIST_FOR_EACH(s, &w->seats, struct seat, link)
        note(&failure, guest_recall(s->guest, &why), &why);
    if (f->is_swept && !f->has_strays) {
        note(&failure, sweep_members(f, w, &why), &why);
        note(&failure, fabric_settle(f, NULL, &why), &why);
    }
    note(&failure, survey(after, f->rtnl, f->nft, w, f->home_fd, &why), &why);
    return tell(&failure, e);
}

/* ---------------------------------------------------------------- connect and disconnect */

/* The seat goes whatever fails. Its interface does so now: the next may want its name. */
static int leave_seat(struct fabric *f, struct guest *g, size_t i, struct err *e)
{
    struct seat *s = &g->seats[i];
    const struct wire *w = s->wire;
    int rv = w != NULL ? disconnect_seat(f, s, e) : 0;
    if (w != NULL)
        bridges_dismiss(&f->bridges, s);
    sandbox_forget_routes(s);
    numbers_done(&s->told);
    numbers_done(&s->kept);
    guest_move_seats(g, i);
    if (rv == 0)
        rv = device_settle(f->rtnl, e);
    if (rv == 0)
        rv = bridges_apply(&f->bridges, e);
    return rv < 0 || w == NULL ? rv : guest_forget_network(g, w, e);
}

int fabric_join(struct fabric *f, const char *container_id, const struct overlay_place *place,
                struct overlay_interface *ret, struct err *e)
{
    struct guest *g = map_gets(&f->guests, container_id);
    struct err ignored;
    if (g == NULL)
        return err_set(e, ERR_CANCELED, "disconnected from its networks");
    guest_move_seats(g, g->n);
    size_t i = g->n++;
    int rv = guest_take_seat(f, g, i, place, ret, e);
    if (rv == 0)
        rv = guest_lead_all(g, e);
    if (rv < 0)
        (void)leave_seat(f, g, i, &ignored); /* why it could not join is what to tell */
    return rv;
}

int fabric_part(struct fabric *f, const char *container_id, struct id network_id, struct err *e)
{
    struct guest *g = map_gets(&f->guests, container_id);
    for (size_t i = 0; g != NULL && i < g->n; i++)
        if (id_equal(g->seats[i].wire->id, network_id))
            return leave_seat(f, g, i, e);
    return 0;
}
