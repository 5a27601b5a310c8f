/* addr.c - see addr.h. */
#include "agent/swarmd/network/subnet/addr.h"

#include <assert.h>

#include "common/mem.h"

struct addr_pool {
    struct subnet subnet;
    uint32_t next; /* offset from the base where the next search begins */
    uint8_t *used; /* one bit per address */
};

static uint32_t mask_of(unsigned prefix)
{
    return prefix == 0 ? 0 : UINT32_MAX << (32 - prefix);
}

struct subnet subnet_of(uint32_t addr, unsigned prefix)
{
    return (struct subnet){.base = addr & mask_of(prefix), .prefix = prefix};
}

bool subnet_parse(const char *text, struct subnet *ret)
{
    struct cidr c;
    if (!cidr_parse(text, &c) || c.ip.family != AF_INET || !ip_equal(c.ip, cidr_network(c).ip))
        return false;
    *ret = subnet_of(ip_to_v4(c.ip), c.bits);
    return true;
}

struct cidr_text subnet_text(struct subnet s)
{
    return cidr_text((struct cidr){ip_from_v4(s.base), (uint8_t)s.prefix});
}

bool subnet_contains(struct subnet s, uint32_t addr)
{
    return (addr & mask_of(s.prefix)) == s.base;
}

bool subnet_overlap(struct subnet a, struct subnet b)
{
    return subnet_contains(a, b.base) || subnet_contains(b, a.base);
}

static bool is_free(struct subnet s, const struct subnet *taken, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (subnet_overlap(s, taken[i]))
            return false;
    return true;
}

bool subnet_choose(const struct subnet *taken, size_t n, struct subnet *ret)
{
    /* Docker's own first: stack files name 172.17.0.1 as the host's address. */
    *ret = subnet_of(172U << 24 | 17U << 16, 16);
    if (is_free(*ret, taken, n))
        return true;
    /* 172.30 downwards: Docker counts upwards, and most home and company networks use 10/8 and
     * 192.168/16. */
    for (uint32_t second = 30; second > 17; second--) {
        *ret = subnet_of(172U << 24 | second << 16, 16);
        if (is_free(*ret, taken, n))
            return true;
    }
    for (uint32_t second = 240; second < 255; second++) {
        *ret = subnet_of(10U << 24 | second << 16, 16);
        if (is_free(*ret, taken, n))
            return true;
    }
    for (uint32_t third = 240; third >= 16; third -= 16) {
        *ret = subnet_of(192U << 24 | 168U << 16 | third << 8, 20);
        if (is_free(*ret, taken, n))
            return true;
    }
    return false;
}

static uint32_t pool_size(const struct addr_pool *p)
{
    return UINT32_C(1) << (32 - p->subnet.prefix);
}

struct addr_pool *addr_pool_new(struct subnet s)
{
    assert(s.prefix >= 8 && s.prefix <= 29);
    struct addr_pool *p = xcalloc(1, sizeof(*p));
    p->subnet = s;
    p->next = 2;
    p->used = xcalloc(pool_size(p) / 8, 1);
    return p;
}

void addr_pool_free(struct addr_pool *p)
{
    if (p == NULL)
        return;
    free(p->used);
    free(p);
}

uint32_t addr_pool_gateway(const struct addr_pool *p)
{
    return p->subnet.base + 1;
}

static bool is_used(const struct addr_pool *p, uint32_t offset)
{
    return (p->used[offset / 8] >> (offset % 8) & 1) != 0;
}

static void mark(struct addr_pool *p, uint32_t offset)
{
    p->used[offset / 8] = (uint8_t)(p->used[offset / 8] | 1U << (offset % 8));
}

int addr_pool_take(struct addr_pool *p, uint32_t *ret_addr, struct err *e)
{
    uint32_t first = 2, last = pool_size(p) - 2;
    for (uint32_t tries = 0; tries <= last - first; tries++) {
        uint32_t offset = p->next;
        p->next = offset == last ? first : offset + 1;
        if (!is_used(p, offset)) {
            mark(p, offset);
            *ret_addr = p->subnet.base + offset;
            return 0;
        }
    }
    return err_set(e, ERR_LIMIT,
                   "no free address left in %s; remove unused containers, or use a larger subnet",
                   subnet_text(p->subnet).s);
}

bool addr_pool_claim(struct addr_pool *p, uint32_t addr)
{
    if (!subnet_contains(p->subnet, addr))
        return false;
    uint32_t offset = addr - p->subnet.base;
    if (offset < 2 || offset > pool_size(p) - 2 || is_used(p, offset))
        return false;
    mark(p, offset);
    /* what comes next is younger than all that we know of: a restart does not hand out an address
     * that was given back a moment before it */
    if (offset >= p->next)
        p->next = offset == pool_size(p) - 2 ? 2 : offset + 1;
    return true;
}

void addr_pool_release(struct addr_pool *p, uint32_t addr)
{
    uint32_t offset = addr - p->subnet.base;
    assert(subnet_contains(p->subnet, addr));
    assert(is_used(p, offset));
    p->used[offset / 8] = (uint8_t)(p->used[offset / 8] & ~(1U << (offset % 8)));
}

void mac_of_addr(uint32_t addr, uint8_t ret_mac[6])
{
    ret_mac[0] = 0x02;
    ret_mac[1] = 0x42;
    for (int i = 0; i < 4; i++)
        ret_mac[2 + i] = (uint8_t)(addr >> (24 - 8 * i));
}
