/* network_address.c - see network_address.h.
 *
 * A Network may come from anybody's bytes: whatever its fields say, nothing here overflows, and an
 * address that cannot be is none. */
#include "proto/network/network_address.h"

#include <string.h>

#define PREFIX_MIN 8u
#define PREFIX_MAX 30u

static uint64_t subnet_size(const Subnet *s)
{
    return s->prefix > 32 ? 0 : UINT64_C(1) << (32 - s->prefix);
}

/* The subnet with this number, and which of its addresses that is; NULL if there is none. */
static const Subnet *subnet_of(const Network *n, uint32_t number, uint32_t *ret_at)
{
    uint64_t first = 0;
    for (size_t i = 0; i < n->n_subnets; i++) {
        uint64_t size = subnet_size(n->subnets[i]);
        if (number - first < size) {
            *ret_at = (uint32_t)(number - first);
            return n->subnets[i];
        }
        first += size; /* not above `number`: that is what the question said */
    }
    return NULL;
}

/* ---------------------------------------------------------------- networks */

static bool is_within(uint32_t address, uint32_t base, uint32_t prefix)
{
    return prefix <= 32 && (prefix == 0 || (address ^ base) >> (32 - prefix) == 0);
}

static bool is_subnet_valid(const Subnet *s)
{
    if (s->prefix < PREFIX_MIN || s->prefix > PREFIX_MAX)
        return false;
    uint32_t hosts = UINT32_MAX >> s->prefix;
    uint32_t gateway = s->gateway & hosts;
    bool gateway_fits = s->gateway == 0 || (is_within(s->gateway, s->address, s->prefix) &&
                                            gateway != 0 && gateway != hosts);
    bool range_fits =
        s->range_prefix == 0 || (s->range_prefix >= s->prefix && s->range_prefix <= 32 &&
                                 is_within(s->range_base, s->address, s->prefix));
    return (s->address & hosts) == 0 && gateway_fits && range_fits;
}

static bool is_ipv6_valid(const Network *n)
{
    struct cidr c = network_subnet_ipv6(n);
    if (n->ipv6_base.len == 0)
        return true;
    return !ip_is_none(c.ip) && c.bits >= PREFIX_MIN && ip_equal(cidr_network(c).ip, c.ip);
}

bool network_is_valid(const Network *n)
{
    if (n->vni == 0 || n->vni > NETWORK_VNI_MAX || n->n_subnets == 0 ||
        n->n_subnets > NETWORK_SUBNETS_MAX || !is_ipv6_valid(n))
        return false;
    for (size_t i = 0; i < n->n_subnets; i++) {
        if (!is_subnet_valid(n->subnets[i]))
            return false;
        for (size_t k = 0; k < i; k++)
            if (cidr_overlaps(network_subnet(n, i), network_subnet(n, k)))
                return false;
    }
    return true;
}

struct cidr network_subnet(const Network *n, size_t i)
{
    if (i >= n->n_subnets || n->subnets[i]->prefix > 32)
        return (struct cidr){0};
    return (struct cidr){ip_from_v4(n->subnets[i]->address), (uint8_t)n->subnets[i]->prefix};
}

struct cidr network_subnet_ipv6(const Network *n)
{
    struct cidr c = {.ip.family = AF_INET6};
    if (n->ipv6_base.len != sizeof(c.ip.b) || n->ipv6_prefix > 128)
        return (struct cidr){0};
    memcpy(c.ip.b, n->ipv6_base.data, sizeof(c.ip.b));
    c.bits = (uint8_t)n->ipv6_prefix;
    return c;
}

/* ---------------------------------------------------------------- addresses */

uint32_t network_address_count(const Network *n)
{
    uint64_t count = 0;
    for (size_t i = 0; i < n->n_subnets && count < UINT32_MAX; i++)
        count += subnet_size(n->subnets[i]);
    return count < UINT32_MAX ? (uint32_t)count : UINT32_MAX;
}

/* Whoever looks for a free number asks this of thousands. */
static bool has_ipv6(const Network *n, uint32_t number)
{
    uint32_t prefix = n->ipv6_prefix;
    return n->ipv6_base.len == 16 && prefix <= 128 &&
           (prefix <= 96 || number >> (128 - prefix) == 0);
}

/* `number` is the address `at` of the subnet `s`, which may be NULL. */
static bool is_reserved(const Network *n, uint32_t number, const Subnet *s, uint32_t at)
{
    return s == NULL || at == 0 || at == subnet_size(s) - 1 || s->address + at == s->gateway ||
           (n->ipv6_base.len != 0 && !has_ipv6(n, number));
}

bool network_address_is_usable(const Network *n, uint32_t number)
{
    uint32_t at = 0;
    const Subnet *s = subnet_of(n, number, &at);
    return !is_reserved(n, number, s, at) &&
           is_within(s->address + at, s->range_base, s->range_prefix);
}

bool network_address_can_be_owned(const Network *n, uint32_t number)
{
    uint32_t at = 0;
    const Subnet *s = subnet_of(n, number, &at);
    return !is_reserved(n, number, s, at);
}

static struct cidr address_ipv6(const Network *n, uint32_t number)
{
    struct cidr address = network_subnet_ipv6(n);
    if (!has_ipv6(n, number) || !ip_add(address.ip, number, &address.ip))
        return (struct cidr){0};
    return address;
}

struct cidr network_address(const Network *n, uint32_t number, int family)
{
    uint32_t at = 0;
    const Subnet *s = number != 0 ? subnet_of(n, number, &at) : NULL;
    if (s == NULL)
        return (struct cidr){0};
    if (family == AF_INET6)
        return address_ipv6(n, number);
    return (struct cidr){ip_from_v4(s->address + at), (uint8_t)s->prefix};
}

static uint32_t last_4_bytes(struct ip ip)
{
    return (uint32_t)ip.b[12] << 24 | (uint32_t)ip.b[13] << 16 | (uint32_t)ip.b[14] << 8 | ip.b[15];
}

static uint32_t number_ipv4(const Network *n, uint32_t address)
{
    uint64_t first = 0;
    for (size_t i = 0; i < n->n_subnets; i++) {
        uint32_t at = address - n->subnets[i]->address;
        if (at < subnet_size(n->subnets[i]))
            return (uint32_t)(first + at);
        first += subnet_size(n->subnets[i]);
    }
    return 0;
}

uint32_t network_address_number(const Network *n, struct ip ip)
{
    if (ip_is_none(ip))
        return 0;
    uint32_t number = ip.family == AF_INET
                          ? number_ipv4(n, ip_to_v4(ip))
                          : last_4_bytes(ip) - last_4_bytes(network_subnet_ipv6(n).ip);
    return ip_equal(network_address(n, number, ip.family).ip, ip) ? number : 0;
}

void network_address_mac(const Network *n, uint32_t number, uint8_t ret[6])
{
    struct cidr address = network_address(n, number, AF_INET);
    ret[0] = 0x02; /* made by us, and of one station */
    ret[1] = 0x42;
    memcpy(ret + 2, address.ip.b, 4);
}

/* ---------------------------------------------------------------- tasks */

static bool is_among(struct id id, const struct id *ids, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (id_equal(ids[i], id))
            return true;
    return false;
}

size_t task_networks(const TaskSpec *t, struct id ret[TASK_NETWORKS_MAX])
{
    size_t n = 0;
    for (size_t i = 0; i < t->n_networks && n < TASK_NETWORKS_MAX; i++) {
        struct id id;
        if (id_parse(t->networks[i]->target, &id) && !id_is_none(id) && !is_among(id, ret, n))
            ret[n++] = id;
    }
    return n;
}
