/* ingress_flows.c - see ingress_flows.h. */
#include "agent/swarmd/network/overlay/ingress/ingress_flows.h"

#include <linux/netfilter/nf_conntrack_tcp.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "agent/swarmd/network/netlink/conntrack.h"
#include "agent/swarmd/network/netlink/sockdiag.h"
#include "agent/swarmd/network/nudge.h"
#include "common/mem.h"

#define WAITING_MAX 10000 /* the others hear of it later */

enum turn { STAYS, PUBLISHED, WITHDRAWN, ANEW };

struct ingress_flows {
    struct conntrack *conntrack;
    struct nudge *nudge;
    struct sockdiag *sockdiag;
    uint8_t (*turns)[UINT16_MAX + 1]; /* enum turn, by port, of TCP and of UDP; NULL: all stay */
};

int ingress_flows_open(struct ingress_flows **ret, struct err *e)
{
    struct ingress_flows *f = xcalloc(1, sizeof(*f));
    int rv = conntrack_open(&f->conntrack, e);
    if (rv == 0)
        rv = nudge_open(&f->nudge, e);
    if (rv == 0)
        rv = sockdiag_open(&f->sockdiag, e);
    if (rv < 0)
        ingress_flows_free(f);
    else
        *ret = f;
    return rv;
}

void ingress_flows_free(struct ingress_flows *f)
{
    if (f == NULL)
        return;
    free(f->turns);
    conntrack_free(f->conntrack);
    nudge_free(f->nudge);
    sockdiag_free(f->sockdiag);
    free(f);
}

/* --- tasks that are gone --------------------------------------------------------------------- */

struct gone {
    struct ip *v; /* sorted */
    size_t n;
    enum conntrack_scope scope;
    struct conntrack_way *waiting; /* clients of them, as they call the server */
    size_t n_waiting, n_flows;
};

/* A closed connection needs no deleting: the next SYN from its port starts a new flow. */
static bool is_over(const struct conntrack_flow *f)
{
    return f->proto == IPPROTO_TCP &&
           (f->tcp_state == TCP_CONNTRACK_TIME_WAIT || f->tcp_state == TCP_CONNTRACK_CLOSE);
}

static bool is_to_gone(void *arg, const struct conntrack_flow *f)
{
    struct gone *g = arg;
    g->n_flows++;
    if (bsearch(&f->back.from, g->v, g->n, sizeof(*g->v), ip_compare_at) == NULL || is_over(f) ||
        !conntrack_is_in_scope(f, g->scope))
        return false;
    /* The proxy tries another task as soon as its connect() fails. */
    bool is_connecting =
        f->tcp_state == TCP_CONNTRACK_SYN_SENT && ip_equal(f->there.to, f->back.from);
    if (f->proto == IPPROTO_TCP && (f->tcp_state == TCP_CONNTRACK_ESTABLISHED || is_connecting) &&
        g->n_waiting < WAITING_MAX) {
        g->waiting = xreallocarray(g->waiting, g->n_waiting + 1, sizeof(*g->waiting));
        g->waiting[g->n_waiting++] = f->there;
    }
    return true;
}

int ingress_flows_reset(struct ingress_flows *f, const struct ip *gone, size_t n,
                        enum conntrack_scope scope, size_t *ret_flows, struct err *e)
{
    struct gone g = {.v = xmemdup(gone, n * sizeof(*gone)), .n = n, .scope = scope};
    qsort(g.v, n, sizeof(*g.v), ip_compare_at);
    int rv = conntrack_forget(f->conntrack, 0, is_to_gone, &g, e);
    for (size_t i = 0; rv == 0 && i < g.n_waiting; i++) {
        const struct conntrack_way *w = &g.waiting[i];
        /* The host's proxy calls a task's own address, from which no reset can come. */
        if (bsearch(&w->to, g.v, n, sizeof(*g.v), ip_compare_at) != NULL)
            (void)sockdiag_end(f->sockdiag, w->from, w->from_port, w->to, w->to_port);
        else
            nudge_client(f->nudge, w->to, w->to_port, w->from, w->from_port);
    }
    *ret_flows = g.n_flows;
    free(g.waiting);
    free(g.v);
    return rv;
}

struct subnets {
    const struct cidr *v;
    size_t n;
};

static bool is_led_to_subnets(void *arg, const struct conntrack_flow *f)
{
    const struct subnets *s = arg;
    if (is_over(f) || ip_equal(f->there.to, f->back.from))
        return false;
    for (size_t i = 0; i < s->n; i++)
        if (cidr_contains(s->v[i], f->back.from))
            return true;
    return false;
}

int ingress_flows_forget_subnets(struct ingress_flows *f, const struct cidr *subnets, size_t n,
                                 struct err *e)
{
    return conntrack_forget(f->conntrack, 0, is_led_to_subnets, &(struct subnets){subnets, n}, e);
}

struct stranded {
    struct sockdiag *sockdiag;
    struct ip from;
    struct subnets to;
};

static bool end_if_stranded(void *arg, const struct conntrack_flow *f)
{
    const struct stranded *s = arg;
    const struct conntrack_way *w = &f->there;
    if (f->proto != IPPROTO_TCP || !ip_equal(w->from, s->from) || ip_equal(w->to, s->from))
        return false;
    for (size_t i = 0; i < s->to.n; i++)
        if (cidr_contains(s->to.v[i], w->to))
            (void)sockdiag_end(s->sockdiag, w->from, w->from_port, w->to, w->to_port);
    return false;
}

int ingress_flows_end_own(struct ingress_flows *f, struct ip from, const struct cidr *subnets,
                          size_t n, struct err *e)
{
    struct stranded s = {f->sockdiag, from, {subnets, n}};
    return conntrack_forget(f->conntrack, 0, end_if_stranded, &s, e);
}

/* --- ports that lead elsewhere --------------------------------------------------------------- */

struct turning {
    const struct ingress_flows *flows;
    struct local_address *own; /* others have ports of the same number */
    size_t n_own;
};

static enum turn turn_of(const struct ingress_flows *flows, const struct conntrack_flow *f)
{
    bool is_udp = f->proto == IPPROTO_UDP;
    bool knocks = f->proto == IPPROTO_TCP && f->is_unreplied;
    return is_udp || knocks ? flows->turns[is_udp][f->there.to_port] : STAYS;
}

static bool goes_the_other_way(void *arg, const struct conntrack_flow *f)
{
    const struct turning *t = arg;
    enum turn turn = turn_of(t->flows, f);
    bool is_led = !ip_equal(f->there.to, f->back.from);
    if (turn == STAYS || (turn != ANEW && is_led != (turn == WITHDRAWN)))
        return false;
    for (size_t i = 0; i < t->n_own; i++)
        if (ip_equal(t->own[i].cidr.ip, f->there.to))
            return true;
    return false;
}

void ingress_flows_note(struct ingress_flows *f, uint8_t proto, uint16_t port, bool is_published)
{
    if (f->turns == NULL)
        f->turns = xcalloc(2, sizeof(*f->turns));
    uint8_t *turn = &f->turns[proto == IPPROTO_UDP][port];
    *turn = !is_published ? WITHDRAWN : *turn == WITHDRAWN ? ANEW : PUBLISHED;
}

int ingress_flows_turn(struct ingress_flows *f, struct err *e)
{
    struct turning t = {.flows = f};
    if (f->turns == NULL)
        return 0;
    int rv = ip_local_addresses(&t.own, &t.n_own, e);
    if (rv == 0)
        rv = conntrack_forget(f->conntrack, 0, goes_the_other_way, &t, e);
    free(t.own);
    free(STEAL(f->turns));
    return rv;
}
