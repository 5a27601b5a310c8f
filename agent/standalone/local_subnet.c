/* local_subnet.c - see local_subnet.h. Errors begin with Docker's words. */
#include "agent/standalone/local_subnet.h"

#include "common/mem.h"
#include "proto/network/network_address.h"
#include "proto/spec/spec_json.h"

static const struct pool {
    uint32_t first, prefix, count;
} pools[] = {{0xac120000, 16, 14}, {0xc0a80000, 20, 16}};

static bool overlaps(const Network *n, struct cidr c)
{
    for (size_t i = 0; i < n->n_subnets; i++)
        if (cidr_overlaps(network_subnet(n, i), c))
            return true;
    return n->ipv6_base.len > 0 && cidr_overlaps(network_subnet_ipv6(n), c);
}

static int check_free(struct cidr c, const struct local_ground *g, struct err *e)
{
    static const char refusal[] =
        "invalid pool request: Pool overlaps with other one on this address space";
    for (size_t i = 0; i < g->n_networks; i++)
        if (overlaps(g->networks[i]->network, c))
            return err_set(e, ERR_DENIED, "%s: %s with network %s", refusal, cidr_text(c).s,
                           g->networks[i]->name);
    for (size_t i = 0; i < g->n_addresses; i++)
        if (cidr_overlaps(cidr_network(g->addresses[i].cidr), c))
            return err_set(e, ERR_DENIED, "%s: %s with interface %s of this host", refusal,
                           cidr_text(c).s, g->addresses[i].name);
    return 0;
}

static int choose_subnet(Network *n, const struct local_ground *g, struct err *e)
{
    for (const struct pool *p = pools; p < pools + ARRAY_SIZE(pools); p++)
        for (uint32_t i = 0; i < p->count; i++) {
            uint32_t address = p->first + (i << (32 - p->prefix));
            if (check_free((struct cidr){ip_from_v4(address), (uint8_t)p->prefix}, g, NULL) < 0)
                continue;
            n->subnets = xreallocarray(n->subnets, 1, sizeof(*n->subnets));
            n->subnets[n->n_subnets++] = SPEC_HEAP(Subnet, subnet);
            n->subnets[0]->address = address;
            n->subnets[0]->prefix = p->prefix;
            return 0;
        }
    return err_set(e, ERR_INVALID,
                   "all predefined address pools have been fully subnetted: specify a --subnet, or "
                   "remove networks (network prune)");
}

static uint32_t free_number(const struct local_ground *g)
{
    struct numbers taken = {0};
    uint32_t number = 1;
    for (size_t i = 0; i < g->n_networks; i++)
        numbers_push(&taken, g->networks[i]->network->vni);
    numbers_sort(&taken);
    while (numbers_has(&taken, number))
        number++;
    numbers_done(&taken);
    return number;
}

int local_subnet_complete(Network *n, const struct local_ground *g, struct err *e)
{
    int rv = n->n_subnets == 0 ? choose_subnet(n, g, e) : 0;
    for (size_t i = 0; rv == 0 && i < n->n_subnets; i++) {
        Subnet *s = n->subnets[i];
        s->gateway = s->gateway != 0 ? s->gateway : s->address + 1;
        rv = check_free(network_subnet(n, i), g, e);
    }
    if (rv == 0 && n->ipv6_base.len > 0)
        rv = check_free(network_subnet_ipv6(n), g, e);
    n->local = true;
    n->vni = free_number(g);
    if (rv == 0 && !network_is_valid(n))
        return err_set(e, ERR_INVALID,
                       "ipam configuration: these subnets do not form a valid network");
    return rv;
}

static int pick_any(const Network *n, const struct numbers *taken, uint32_t *ret, struct err *e)
{
    for (uint32_t i = 0, base = 0; i < n->n_subnets; i++) {
        const Subnet *s = n->subnets[i];
        bool has_range = s->range_prefix != 0;
        uint32_t first = base + (has_range ? s->range_base - s->address : 0);
        uint32_t end = first + (1u << (32 - (has_range ? s->range_prefix : s->prefix)));
        for (uint32_t number = first; number < end; number++) {
            if (numbers_has(taken, number))
                continue;
            if (network_address_is_usable(n, number)) {
                *ret = number;
                return 0;
            }
            if (number > first + 1 && network_address_number(n, ip_from_v4(s->gateway)) != number)
                break; /* the last of its subnet, or beyond the IPv6 subnet */
        }
        base += 1u << (32 - s->prefix);
    }
    return err_set(e, ERR_LIMIT, "no available IPv4 addresses on this network's address pools");
}

int local_subnet_pick(const Network *n, const struct numbers *taken, const char *asked,
                      uint32_t *ret, struct err *e)
{
    struct ip ip;
    if (asked[0] == '\0')
        return pick_any(n, taken, ret, e);
    uint32_t number = ip_parse(asked, &ip) ? network_address_number(n, ip) : 0;
    if (number == 0)
        return err_set(
            e, ERR_INVALID,
            "invalid address %.100s: It does not belong to any of this network's subnets", asked);
    if (!network_address_can_be_owned(n, number))
        return err_set(e, ERR_INVALID,
                       "invalid address %s: the gateway and the first and last address of a subnet "
                       "are reserved; choose another",
                       asked);
    if (numbers_has(taken, number))
        return err_set(e, ERR_EXISTS, "Address already in use: %s; choose another", asked);
    *ret = number;
    return 0;
}
