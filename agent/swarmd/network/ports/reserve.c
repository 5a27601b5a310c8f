/* reserve.c - see reserve.h. */
#include "agent/swarmd/network/ports/reserve.h"

#include <netinet/in.h>
#include <sys/random.h>

#include "agent/swarmd/network/ports/port.h"
#include "common/reason.h"

struct range {
    uint16_t first, last;
};

static struct range range_of(const struct network_port *p)
{
    if (p->host_port == 0)
        return (struct range){NETWORK_AUTO_PORT_FIRST, NETWORK_AUTO_PORT_LAST};
    return (struct range){p->host_port,
                          p->host_port_last > p->host_port ? p->host_port_last : p->host_port};
}

bool reserve_would_accept(const struct network_port *asked, const struct network_port *has)
{
    const struct range r = range_of(asked);
    return has->proto == asked->proto && has->container_port == asked->container_port &&
           has->host_port >= r.first && has->host_port <= r.last;
}

static bool addresses_overlap(struct ip a, struct ip b)
{
    return ip_is_none(a) || ip_is_none(b) ||
           (a.family == b.family &&
            (ip_is_unspecified(a) || ip_is_unspecified(b) || ip_equal(a, b)));
}

/* The kernel knows the ports that have a socket, so `only_unreserved` is enough before a bind(). */
static const struct publication *owner_of(const struct map *others, const struct network_port *p,
                                          uint16_t host_port, bool only_unreserved)
{
    const struct publication *pub;
    for (size_t it = 0; (pub = map_next(others, &it, NULL, NULL)) != NULL;) {
        if (only_unreserved && pub->n_unreserved == 0)
            continue;
        for (const struct network_port *q = pub->ports.v; q < pub->ports.v + pub->ports.n; q++)
            if (q->host_port == host_port && q->proto == p->proto &&
                addresses_overlap(q->host_ip, p->host_ip))
                return pub;
    }
    return NULL;
}

/* With `e` NULL a refusal is cheap: nobody looks for who has the port. */
static int reserve_as(struct publication *pub, size_t i, uint16_t host_port,
                      const struct map *others, struct err *e)
{
    struct network_port *p = &pub->ports.v[i];
    const struct publication *owner = owner_of(others, p, host_port, e == NULL);
    if (owner != NULL)
        return err_because(e, ERR_EXISTS, REASON_PORT_OF_CONTAINER,
                           "port %u/%s is already published by container %.12s", host_port,
                           port_proto_name(p->proto), owner->id);
    int rv = port_reserve(p->proto, p->host_ip, host_port, &pub->sockets[i], e);
    if (rv < 0)
        return rv;
    p->host_port = host_port;
    p->host_port_last = 0;
    pub->n_unreserved--;
    return 0;
}

static bool reserve_like(struct publication *pub, size_t i, const struct network_port *model,
                         const struct map *others)
{
    return reserve_would_accept(&pub->ports.v[i], model) &&
           reserve_as(pub, i, model->host_port, others, NULL) == 0;
}

/* A range that the user gave is searched upwards. The automatic range is entered anywhere, so that
 * a port that was just released is not the next one to be given out. */
static int reserve_any(struct publication *pub, size_t i, const struct map *others, struct err *e)
{
    const struct network_port *p = &pub->ports.v[i];
    const struct range r = range_of(p);
    const uint32_t span = r.last - r.first + 1U;
    uint16_t start = 0;
    if (p->host_port == 0)
        (void)!getrandom(&start, sizeof(start), 0);
    for (uint32_t k = 0; k < span; k++) {
        const uint16_t port = (uint16_t)(r.first + (start + k) % span);
        if (port == SWARM_PORT && p->proto == IPPROTO_TCP && span > 1)
            continue; /* any host may become a manager */
        int rv = reserve_as(pub, i, port, others, NULL);
        if (rv == 0)
            return 0;
        if (rv != ERR_EXISTS || span == 1)
            return reserve_as(pub, i, port, others, e); /* again, for the message */
    }
    return err_set(e, ERR_EXISTS,
                   "all ports of %u-%u/%s are in use on this host: free one or widen the range",
                   r.first, r.last, port_proto_name(p->proto));
}

int reserve_ports(struct publication *pub, const struct port_list *before, const struct map *others,
                  struct err *e)
{
    int rv = 0;
    /* Fixed ports first, or a range could take one of them. */
    for (size_t i = 0; rv == 0 && i < pub->ports.n; i++) {
        const struct range r = range_of(&pub->ports.v[i]);
        if (r.first == r.last)
            rv = reserve_any(pub, i, others, e);
    }
    for (size_t i = 0; rv == 0 && i < pub->ports.n; i++) {
        if (pub->sockets[i] >= 0 ||
            (before != NULL && i < before->n && reserve_like(pub, i, &before->v[i], others)) ||
            (i > 0 && reserve_like(pub, i, &pub->ports.v[i - 1], others)))
            continue;
        rv = reserve_any(pub, i, others, e);
    }
    return rv;
}

int reserve_again(struct publication *pub, struct err *e)
{
    int first_error = 0;
    for (size_t i = 0; i < pub->ports.n; i++) {
        const struct network_port *p = &pub->ports.v[i];
        if (pub->sockets[i] >= 0)
            continue;
        int rv = port_reserve(p->proto, p->host_ip, p->host_port, &pub->sockets[i],
                              first_error == 0 ? e : NULL);
        if (rv == 0)
            pub->n_unreserved--;
        else if (first_error == 0)
            first_error = rv;
    }
    return first_error;
}
