/* clients.c - see clients.h. */
#include "agent/swarmd/network/ports/clients.h"

#include <arpa/inet.h>
#include <linux/netfilter.h>
#include <linux/netfilter_ipv4.h>
#include <netinet/in.h>
#include <string.h>

#include "agent/swarmd/network/bridge/host.h"
#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/nftables/nft_expr.h"
#include "agent/swarmd/network/nftables/nft_read.h"
#include "agent/swarmd/network/nftables/nft_rule.h"
#include "agent/swarmd/network/nftables/nft_set.h"
#include "common/map.h"
#include "common/mem.h"

#define LIMITED "clients_limited"
#define JUDGE   "clients_judge"

enum { LIMITED4, LIMITED6, CLIENTS4, CLIENTS6, SETS };

#define KEY(type) NFT_CONCAT(NFT_CONCAT(NFT_TYPE_PROTO, NFT_TYPE_PORT), type)
#define OF_IPV4                                                                                    \
    .key_type = KEY(NFT_TYPE_IPV4), .key_bytes = 12, .part_bytes = {1, 2, 4},                      \
    .flags = NFT_SET_INTERVAL | NFT_SET_CONCAT
#define OF_IPV6                                                                                    \
    .key_type = KEY(NFT_TYPE_IPV6), .key_bytes = 24, .part_bytes = {1, 2, 16},                     \
    .flags = NFT_SET_INTERVAL | NFT_SET_CONCAT

static const struct nft_set sets[SETS] = {
    [LIMITED4] = {.name = "limited4", OF_IPV4},
    [LIMITED6] = {.name = "limited6", OF_IPV6},
    [CLIENTS4] = {.name = "clients4", OF_IPV4},
    [CLIENTS6] = {.name = "clients6", OF_IPV6},
};

/* --- lists of clients ------------------------------------------------------------------------ */

struct clients clients_read(char *const *texts, size_t n)
{
    struct clients c = {.are_limited = n > 0};
    for (size_t i = 0; i < n && c.n < PORT_CLIENTS_MAX; i++)
        if (cidr_parse(texts[i], &c.v[c.n])) {
            c.v[c.n] = cidr_network(c.v[c.n]);
            c.n++;
        }
    return c;
}

bool clients_equal(const struct clients *a, const struct clients *b)
{
    bool same = a->are_limited == b->are_limited && a->n == b->n;
    for (size_t i = 0; same && i < a->n; i++)
        same = cidr_compare(a->v[i], b->v[i]) == 0;
    return same;
}

/* --- rules ----------------------------------------------------------------------------------- */

static const struct family {
    void (*is)(struct nftnl_rule *r);
    size_t source, destination; /* in the IP header */
    uint32_t bytes;
} families[] = {{rule_if_ipv4, 12, 16, 4}, {rule_if_ipv6, 8, 24, 16}};

static struct nftnl_rule *if_in(const char *table, const char *chain, const struct family *f,
                                size_t address, const char *set)
{
    struct nftnl_rule *r = rule_new(table, chain);
    f->is(r);
    expr_meta(r, NFT_META_L4PROTO, NFT_REG32_00);
    expr_payload(r, NFT_PAYLOAD_TRANSPORT_HEADER, 2, 2, NFT_REG32_01);
    expr_payload(r, NFT_PAYLOAD_NETWORK_HEADER, address, f->bytes, NFT_REG32_02);
    expr_if_in(r, set, 0);
    return r;
}

static void put_hook(struct nft_tx *tx, const char *table, const char *chain, uint32_t hook)
{
    nft_tx_chain(tx, chain, &(struct nft_hook){"nat", hook, NF_IP_PRI_NAT_DST - 1});
    struct nftnl_rule *r = rule_new(table, chain);
    rule_if_to_this_host(r);
    rule_jump(r, LIMITED);
    nft_tx_rule(tx, r);
}

size_t clients_put_base(struct nft_tx *tx, const char *table, const char *containers)
{
    for (size_t i = 0; i < SETS; i++) {
        nft_tx_set(tx, &sets[i]);
        nft_tx_set_clear(tx, sets[i].name);
    }
    nft_tx_chain(tx, JUDGE, NULL);
    nft_tx_chain(tx, LIMITED, NULL);
    put_hook(tx, table, "clients_in", NF_INET_PRE_ROUTING);
    put_hook(tx, table, "clients_here", NF_INET_LOCAL_OUT);
    for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
        const struct family *f = &families[i];
        struct nftnl_rule *r = if_in(table, LIMITED, f, f->destination, sets[LIMITED4 + i].name);
        rule_goto(r, JUDGE);
        nft_tx_rule(tx, r);
        r = if_in(table, JUDGE, f, f->source, sets[CLIENTS4 + i].name);
        rule_accept(r);
        nft_tx_rule(tx, r);
    }
    struct nftnl_rule *r =
        if_in(table, JUDGE, &families[0], families[0].destination, sets[CLIENTS4].name);
    rule_if_in(r, containers);
    rule_accept(r);
    nft_tx_rule(tx, r);
    for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
        r = if_in(table, JUDGE, &families[i], families[i].destination, sets[CLIENTS4 + i].name);
        rule_if_in_group(r, RULE_IS, HOST_BRIDGE_GROUP);
        rule_accept(r);
        nft_tx_rule(tx, r);
    }
    r = rule_new(table, JUDGE);
    rule_if_proto(r, IPPROTO_TCP);
    rule_reject(r, RULE_TCP_RESET);
    nft_tx_rule(tx, r);
    r = rule_new(table, JUDGE);
    rule_reject(r, RULE_PORT_UNREACHABLE);
    nft_tx_rule(tx, r);
    return 11;
}

/* --- ports ----------------------------------------------------------------------------------- */

struct key {
    uint8_t proto;
    uint8_t pad[3];
    uint16_t port; /* network byte order */
    uint8_t pad2[2];
    uint8_t address[16];
};

static uint64_t hash_of(const void *from, const void *to, size_t n)
{
    return hash_bytes(from, n, hash_bytes(to, n, n));
}

typedef void (*begin)(struct nft_entries *w, struct nft_tx *tx, const char *set);

/* `set`: the one for IPv4, behind which is that for IPv6. */
static uint64_t put(struct nft_tx *tx, begin begin_entries, int set, const struct clients_port *p,
                    struct cidr range)
{
    struct nft_entries w;
    struct key from = {.proto = p->proto, .port = htons(p->port)}, to = from;
    const struct nft_set *s = &sets[set + (range.ip.family == AF_INET6)];
    memcpy(from.address, cidr_network(range).ip.b, sizeof(from.address));
    memcpy(to.address, cidr_last(range).b, sizeof(to.address));
    begin_entries(&w, tx, s->name);
    nft_entries_put(&w,
                    &(struct nft_entry){.key = &from, .key_bytes = s->key_bytes, .key_end = &to});
    nft_entries_end(&w);
    return hash_of(&from, &to, s->key_bytes);
}

/* Two entries must not overlap: the narrower says nothing new. */
static bool is_covered(const struct clients *c, size_t i)
{
    for (size_t k = 0; k < c->n; k++)
        if (k != i && cidr_overlaps(c->v[k], c->v[i]) &&
            (c->v[k].bits < c->v[i].bits || (c->v[k].bits == c->v[i].bits && k < i)))
            return true;
    return false;
}

static uint64_t put_all(struct nft_tx *tx, begin begin_entries, const struct clients_port *p)
{
    const struct cidr everywhere[] = {{{.family = AF_INET}, 0}, {{.family = AF_INET6}, 0}};
    uint64_t sum = 0;
    if (!p->clients->are_limited)
        return 0;
    for (size_t i = 0; i < p->n_at; i++)
        sum += put(tx, begin_entries, LIMITED4, p,
                   (struct cidr){p->at[i], p->at[i].family == AF_INET ? 32 : 128});
    for (size_t i = 0; p->n_at == 0 && i < ARRAY_SIZE(everywhere); i++)
        sum += put(tx, begin_entries, LIMITED4, p, everywhere[i]);
    for (size_t i = 0; i < p->clients->n; i++)
        if (!is_covered(p->clients, i))
            sum += put(tx, begin_entries, CLIENTS4, p, p->clients->v[i]);
    return sum;
}

uint64_t clients_add(struct nft_tx *tx, const struct clients_port *p)
{
    return put_all(tx, nft_entries_add, p);
}

void clients_remove(struct nft_tx *tx, const struct clients_port *p)
{
    (void)put_all(tx, nft_entries_delete, p);
}

static void on_entry(void *arg, const struct nft_entry *en)
{
    uint64_t *sum = arg;
    *sum += en->key_end != NULL ? hash_of(en->key, en->key_end, en->key_bytes) : 1;
}

int clients_sum(struct nft *n, uint64_t *sum, struct err *e)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < SETS; i++)
        rv = nft_read_set(n, sets[i].name, on_entry, sum, e);
    return rv;
}
