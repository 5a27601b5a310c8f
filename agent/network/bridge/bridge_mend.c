/* bridge_mend.c - all containers of the bridge at once: what is, made what should be. */
#include <linux/netfilter/nf_conntrack_tcp.h>

#include "agent/network/bridge/bridge_internal.h"
#include "agent/network/bridge/bridge_port.h"
#include "agent/network/netlink/conntrack.h"
#include "agent/network/netlink/rtnl.h"
#include "agent/network/nftables/nft.h"
#include "common/log.h"
#include "common/mem.h"

/* --- interfaces ------------------------------------------------------------------------------ */

static const struct ledger_record *record_of_addr(const struct bridge *b, uint32_t addr)
{
    size_t it = 0;
    const struct ledger_record *r;
    while ((r = map_next(&b->records.by_id, &it, NULL, NULL)) != NULL)
        if (r->addr == addr)
            return r;
    return NULL;
}

/* Deletes the veths of ours that no container has, or that are not as they should be. */
static int delete_wrong_links(struct bridge *b, const struct rtnl_link *links, size_t n,
                              struct err *e)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < n; i++) {
        uint32_t addr;
        if (!bridge_port_parse(links[i].name, &addr) || !subnet_contains(b->records.subnet, addr))
            continue;
        const struct ledger_record *owner = record_of_addr(b, addr);
        if (owner != NULL && links[i].up && links[i].master == b->index)
            continue;
        log_info("network: interface %s %s -> deleted", links[i].name,
                 owner == NULL ? "belongs to no container" : "is down or off the bridge");
        rv = rtnl_link_doom(b->rtnl, links[i].name, e);
        b->doomed = true;
    }
    return rv < 0 ? rv : bridge_sweep(b, e);
}

static const struct rtnl_link *find_link(const char *name, const struct rtnl_link *links, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(links[i].name, name) == 0)
            return &links[i];
    return NULL;
}

/* A container that cannot be connected again is an error of that container, told in the log: the
 * others must not wait for it, and it is not tried for ever. */
static void connect_again(struct bridge *b, struct ledger_record *r)
{
    struct err e = {0};
    if (bridge_connect(b, r, &e) == 0) {
        log_warn("network: container %.12s had lost its interface -> made again", r->id);
        return;
    }
    log_error("network: container %.12s has lost its interface -> not made again: %s", r->id,
              e.msg);
    closep(&r->netns_fd);
}

/* Somebody has opened ports to each other, or an earlier version has left them so. */
static void close_port(struct bridge *b, const struct ledger_record *r, unsigned index)
{
    struct err e = {0};
    if (bridge_port_set(b->rtnl, b->nft, b->index, index, r, &e) < 0)
        log_warn("network: container %.12s: %s", r->id, e.msg);
}

static int mend_interfaces(struct bridge *b, struct err *e)
{
    CLEANUP(freep) struct rtnl_link *links = NULL;
    size_t n = 0, it = 0;
    struct ledger_record *r;
    int rv = rtnl_links(b->rtnl, &links, &n, e);
    if (rv == 0)
        rv = delete_wrong_links(b, links, n, e);
    while (rv == 0 && (r = map_next(&b->records.by_id, &it, NULL, NULL)) != NULL) {
        char name[IFNAMSIZ];
        bridge_port_name(r->addr, name);
        const struct rtnl_link *link = find_link(name, links, n);
        bool is_there = link != NULL && link->up && link->master == b->index;
        if (is_there && !link->alone)
            close_port(b, r, link->index);
        else if (!is_there && r->netns_fd >= 0)
            connect_again(b, r);
    }
    return rv;
}

/* --- flows ----------------------------------------------------------------------------------- */

struct astray {
    const struct ledger *records;
    struct local_address *own;
    size_t n_own;
};

static bool is_own(const struct astray *a, struct ip ip)
{
    for (size_t i = 0; i < a->n_own; i++)
        if (ip_equal(a->own[i].cidr.ip, ip))
            return true;
    return false;
}

/* It has begun while no rule led it: from a container under its own address, or to a port that is
 * published. Established connections have not. */
static bool is_astray(void *arg, const struct conntrack_flow *f)
{
    const struct astray *a = arg;
    if (!ip_equal(f->there.to, f->back.from) || !ip_equal(f->there.from, f->back.to) ||
        (f->proto == IPPROTO_TCP && f->tcp_state != TCP_CONNTRACK_SYN_SENT))
        return false;
    const struct network_port port = {.proto = f->proto,
                                      .host_ip = {htonl(ip_to_v4(f->there.to))},
                                      .host_port = f->there.to_port};
    if (subnet_contains(a->records->subnet, ip_to_v4(f->there.from)))
        return !subnet_contains(a->records->subnet, ip_to_v4(f->there.to));
    return is_own(a, f->there.to) && ledger_port_owner(a->records, &port) != NULL;
}

/* A flow keeps the way that it had at its first packet, and who sends again and again keeps the
 * flow. */
static int lead_back(struct bridge *b, struct err *e)
{
    struct astray a = {.records = &b->records};
    int rv = ip_local_addresses(&a.own, &a.n_own, e);
    if (rv == 0)
        rv = conntrack_forget(b->conntrack, AF_INET, is_astray, &a, e);
    free(a.own);
    return rv;
}

/* --- all of it ------------------------------------------------------------------------------- */

int bridge_check(struct bridge *b, struct err *e)
{
    uint32_t commits = nft_commits(b->nft);
    int rv = bridge_ensure_host_side(b, e);
    if (rv == 0 && nft_commits(b->nft) != commits) {
        log_warn("network: nftables were not as containers need them -> mended");
        rv = lead_back(b, e);
    }
    if (rv == 0)
        rv = mend_interfaces(b, e);
    return rv < 0 ? err_wrap(e, "check bridge %s", b->name) : 0;
}

static const struct network_live *find_live(const struct network_live *live, size_t n,
                                            const char *id)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(live[i].container_id, id) == 0)
            return &live[i];
    return NULL;
}

/* Those that run are known from now on, the others are gone. */
static int take_live(struct bridge *b, const struct network_live *live, size_t n, struct err *e)
{
    size_t it = 0;
    struct ledger_record *r;
    int rv = 0;
    while (rv == 0 && (r = map_next(&b->records.by_id, &it, NULL, NULL)) != NULL) {
        const struct network_live *l = find_live(live, n, r->id);
        if (l != NULL) {
            rv = ledger_record_enter(r, l->netns_fd, e);
            continue;
        }
        log_info("network: container %.12s is gone -> detached", r->id);
        rv = bridge_detach(b, r->id, e);
    }
    return rv;
}

int bridge_reconcile(struct bridge *b, const struct network_live *live, size_t n, struct err *e)
{
    int rv =
        bridge_ensure_host_side(b, e); /* the table first: what follows changes it by elements */
    if (rv == 0)
        rv = take_live(b, live, n, e);
    if (rv == 0)
        rv = mend_interfaces(b, e);
    if (rv == 0)
        bridge_hold_recorded(b);
    return rv < 0 ? err_wrap(e, "reconcile bridge %s", b->name) : 0;
}
