/* network_ipam.c - see network_ipam.h. */
#include "proto/network/network_ipam.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/ip.h"
#include "common/json.h"
#include "proto/network/network_address.h"
#include "proto/spec/spec_json.h"

#define PREFIX_MIN      8
#define PREFIX_MAX      30
#define IPV6_PREFIX_MAX 120
#define MTU_MIN         576u
#define MTU_MIN_IPV6    1280u  /* RFC 8200, 5 */
#define MTU_MAX         65485u /* of a packet, less what VXLAN adds */

/* ---------------------------------------------------------------- subnets */

static int read_range(const char *text, struct cidr subnet, Subnet *o, struct err *e)
{
    struct cidr range;
    if (text[0] == '\0')
        return 0;
    if (!cidr_parse(text, &range) || range.ip.family != AF_INET)
        return err_set(e, ERR_INVALID, "ipam configuration: invalid range %s", text);
    range = cidr_network(range);
    if (range.bits < subnet.bits || !cidr_contains(subnet, range.ip))
        return err_set(e, ERR_INVALID, "ipam configuration: subnet %s does not contain range %s",
                       cidr_text(subnet).s, text);
    o->range_base = ip_to_v4(range.ip);
    o->range_prefix = range.bits;
    return 0;
}

static int read_gateway(const char *text, struct cidr subnet, struct ip *ret, struct err *e)
{
    struct ip gateway;
    if (text[0] == '\0')
        return 0;
    if (!ip_parse(text, &gateway))
        return err_set(e, ERR_INVALID, "ipam configuration: invalid gateway %s", text);
    if (!cidr_contains(subnet, gateway))
        return err_set(e, ERR_INVALID, "ipam configuration: subnet %s does not contain gateway %s",
                       cidr_text(subnet).s, text);
    if (ip_equal(gateway, subnet.ip) || ip_equal(gateway, cidr_last(subnet)))
        return err_set(e, ERR_INVALID,
                       "ipam configuration: gateway %s is the first or last address of subnet %s, "
                       "which are reserved",
                       text, cidr_text(subnet).s);
    *ret = gateway;
    return 0;
}

/* One of IPAM.Config as texts; borrowed. */
struct config {
    struct cidr subnet;
    const char *range, *gateway;
};

static int read_config(const json_t *j, struct config *c, struct err *e)
{
    const char *subnet = "";
    c->range = c->gateway = "";
    if (json_get_string(j, "Subnet", &subnet, e) < 0 ||
        json_get_string(j, "IPRange", &c->range, e) < 0 ||
        json_get_string(j, "Gateway", &c->gateway, e) < 0)
        return e->code;
    if (!cidr_parse(subnet, &c->subnet))
        return err_set(e, ERR_INVALID, "ipam configuration: invalid subnet %s", subnet);
    c->subnet = cidr_network(c->subnet);
    return 0;
}

static int add_ipv4(const struct config *c, Network *n, struct err *e)
{
    struct ip gateway = {0};
    if (c->subnet.bits < PREFIX_MIN || c->subnet.bits > PREFIX_MAX)
        return err_set(e, ERR_INVALID, "ipam configuration: subnet %s is not between /%d and /%d",
                       cidr_text(c->subnet).s, PREFIX_MIN, PREFIX_MAX);
    if (n->n_subnets == NETWORK_SUBNETS_MAX)
        return err_set(e, ERR_LIMIT, "a network can have at most %d subnets", NETWORK_SUBNETS_MAX);
    for (size_t i = 0; i < n->n_subnets; i++)
        if (cidr_overlaps(network_subnet(n, i), c->subnet))
            return err_set(e, ERR_INVALID, "ipam configuration: subnets %s and %s overlap",
                           cidr_text(network_subnet(n, i)).s, cidr_text(c->subnet).s);
    Subnet *o = SPEC_HEAP(Subnet, subnet);
    n->subnets = xreallocarray(n->subnets, n->n_subnets + 1, sizeof(*n->subnets));
    n->subnets[n->n_subnets++] = o;
    o->address = ip_to_v4(c->subnet.ip);
    o->prefix = c->subnet.bits;
    if (read_range(c->range, c->subnet, o, e) < 0 ||
        read_gateway(c->gateway, c->subnet, &gateway, e) < 0)
        return e->code;
    o->gateway = ip_is_none(gateway) ? 0 : ip_to_v4(gateway);
    return 0;
}

int network_ipam_read_subnet(const json_t *config, Network *n, struct err *e)
{
    struct config c;
    if (read_config(config, &c, e) < 0)
        return e->code;
    if (c.subnet.ip.family != AF_INET)
        return err_set(e, ERR_INVALID,
                       "subnet %s: a network can be extended only by IPv4 subnets; its IPv6 subnet "
                       "already covers all of them",
                       cidr_text(c.subnet).s);
    return add_ipv4(&c, n, e);
}

/* ---------------------------------------------------------------- IPv6 */

static int set_ipv6(const struct config *c, Network *n, struct ip *ret_gateway, struct err *e)
{
    if (n->ipv6_base.len > 0)
        return err_set(e, ERR_INVALID,
                       "ipam configuration: a network can have only one IPv6 subnet");
    if (c->subnet.bits < PREFIX_MIN || c->subnet.bits > IPV6_PREFIX_MAX)
        return err_set(e, ERR_INVALID, "ipam configuration: subnet %s is not between /%d and /%d",
                       cidr_text(c->subnet).s, PREFIX_MIN, IPV6_PREFIX_MAX);
    if (c->range[0] != '\0')
        return err_set(e, ERR_INVALID,
                       "ipam configuration: range %s: IPv6 addresses are derived from IPv4 "
                       "addresses, so set the IPv4 range instead",
                       c->range);
    n->ipv6_base.len = sizeof(c->subnet.ip.b);
    n->ipv6_base.data = xmemdup(c->subnet.ip.b, n->ipv6_base.len);
    n->ipv6_prefix = c->subnet.bits;
    return read_gateway(c->gateway, c->subnet, ret_gateway, e);
}

/* An IPv6 address has the number that the IPv4 address has, the gateway's too. */
static int check_ipv6_gateway(const Network *n, struct ip asked, struct err *e)
{
    bool is_chosen = n->n_subnets == 0 || n->subnets[0]->gateway == 0;
    uint32_t number = is_chosen ? 1 : n->subnets[0]->gateway - n->subnets[0]->address;
    struct ip gateway = {0};
    if (ip_is_none(asked) ||
        (ip_add(network_subnet_ipv6(n).ip, number, &gateway) && ip_equal(asked, gateway)))
        return 0;
    return err_set(
        e, ERR_INVALID,
        "ipam configuration: the IPv6 gateway is derived from the IPv4 gateway: it is %s, not %s",
        ip_text(gateway).s, ip_text(asked).s);
}

int network_ipam_read(const json_t *j, Network *n, struct err *e)
{
    json_t *ipam = NULL, *configs = NULL, *config;
    const char *driver = "";
    struct ip gateway = {0};
    size_t i;
    if (json_get_object(j, "IPAM", &ipam, e) < 0 ||
        json_get_string(ipam, "Driver", &driver, e) < 0 ||
        json_get_array(ipam, "Config", &configs, e) < 0)
        return e->code;
    if (driver[0] != '\0' && strcmp(driver, "default") != 0)
        return err_set(e, ERR_UNIMPLEMENTED,
                       "IPAM driver \"%s\" is not supported: use the driver default", driver);
    json_array_foreach(configs, i, config) {
        struct config c;
        if (read_config(config, &c, e) < 0)
            return e->code;
        int rv = c.subnet.ip.family == AF_INET ? add_ipv4(&c, n, e) : set_ipv6(&c, n, &gateway, e);
        if (rv < 0)
            return rv;
    }
    return check_ipv6_gateway(n, gateway, e);
}

/* ---------------------------------------------------------------- options */

int network_ipam_read_number(const char *key, const char *text, uint32_t min, uint32_t max,
                             uint32_t *ret, struct err *e)
{
    char *end;
    errno = 0;
    unsigned long v = strtoul(text, &end, 10);
    if (errno != 0 || text[0] < '0' || text[0] > '9' || *end != '\0' || v < min || v > max)
        return err_set(e, ERR_INVALID, "option %s: \"%s\" is not a number from %u to %u", key, text,
                       min, max);
    *ret = (uint32_t)v;
    return 0;
}

int network_ipam_read_mtu(const char *text, bool has_ipv6, Network *n, struct err *e)
{
    return network_ipam_read_number(NETWORK_OPTION_MTU, text, has_ipv6 ? MTU_MIN_IPV6 : MTU_MIN,
                                    MTU_MAX, &n->mtu, e);
}
