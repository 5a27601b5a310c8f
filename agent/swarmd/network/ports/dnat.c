/* dnat.c - see dnat.h. */
#include "agent/swarmd/network/ports/dnat.h"

#include <arpa/inet.h>
#include <linux/ip.h>
#include <linux/netfilter.h>
#include <linux/netfilter_ipv4.h>
#include <netinet/ip6.h>
#include <string.h>

#include "agent/swarmd/network/nftables/nft_expr.h"
#include "agent/swarmd/network/nftables/nft_rule.h"
#include "agent/swarmd/network/nftables/nft_set.h"
#include "common/log.h"
#include "common/mem.h"

#define PUBLISH    "publish"
#define WORD_BYTES 4U /* each part of a concatenation is padded to this */

static const struct port_map {
    const char *name;
    uint8_t family;
    bool by_address;
} maps[] = {
    {DNAT_ADDR_PORTS4, AF_INET, true},
    {DNAT_PORTS4, AF_INET, false},
    {"addr_ports6", AF_INET6, true},
    {"ports6", AF_INET6, false},
};

static uint32_t address_bytes(const struct port_map *m)
{
    return m->family == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
}

static uint32_t key_bytes(const struct port_map *m)
{
    return (m->by_address ? address_bytes(m) : 0) + 2 * WORD_BYTES;
}

/* --- elements -------------------------------------------------------------------------------- */

static bool has_one_address(const struct network_port *p)
{
    return !ip_is_none(p->host_ip) && !ip_is_unspecified(p->host_ip);
}

static void put_element(struct nft_entries *w, const struct port_map *m,
                        const struct network_port *p, struct ip to)
{
    uint8_t key[sizeof(to.b) + WORD_BYTES + WORD_BYTES] = {0};
    uint8_t value[sizeof(to.b) + WORD_BYTES] = {0};
    const uint16_t host_port = htons(p->host_port), container_port = htons(p->container_port);
    const size_t proto_at = m->by_address ? address_bytes(m) : 0;
    memcpy(key, p->host_ip.b, proto_at);
    key[proto_at] = p->proto;
    memcpy(key + proto_at + WORD_BYTES, &host_port, sizeof(host_port));
    memcpy(value, to.b, address_bytes(m));
    memcpy(value + address_bytes(m), &container_port, sizeof(container_port));
    nft_entries_put(w, &(struct nft_entry){.key = key,
                                           .key_bytes = key_bytes(m),
                                           .value = value,
                                           .value_bytes = address_bytes(m) + WORD_BYTES});
}

static void put_elements(struct nft_tx *tx, const struct publication *pub,
                         void (*begin)(struct nft_entries *w, struct nft_tx *tx, const char *set))
{
    for (const struct port_map *m = maps; m < maps + ARRAY_SIZE(maps); m++) {
        const struct ip to = m->family == AF_INET ? pub->target.ip : pub->target.ip6;
        struct nft_entries w;
        begin(&w, tx, m->name);
        for (size_t i = 0; !ip_is_none(to) && i < pub->ports.n; i++) {
            const struct network_port *p = &pub->ports.v[i];
            if (has_one_address(p) == m->by_address &&
                (ip_is_none(p->host_ip) || p->host_ip.family == m->family))
                put_element(&w, m, p, to);
        }
        nft_entries_end(&w);
    }
}

static struct clients_port clients_of(const struct network_port *p)
{
    return (struct clients_port){.proto = p->proto,
                                 .port = p->host_port,
                                 .at = &p->host_ip,
                                 .n_at = has_one_address(p) ? 1 : 0,
                                 .clients = p->clients};
}

static void add_publication(struct nft_tx *tx, const struct publication *pub)
{
    put_elements(tx, pub, nft_entries_add);
    for (size_t i = 0; i < pub->ports.n; i++) {
        const struct clients_port limited = clients_of(&pub->ports.v[i]);
        if (limited.clients != NULL)
            (void)clients_add(tx, &limited); /* nft_tx_ensure() compares the entries itself */
    }
}

static void remove_publication(struct nft_tx *tx, const struct publication *pub)
{
    put_elements(tx, pub, nft_entries_delete);
    for (size_t i = 0; i < pub->ports.n; i++) {
        const struct clients_port limited = clients_of(&pub->ports.v[i]);
        if (limited.clients == NULL)
            continue;
        /* The addresses of one port share entries, and deleting one twice is an error. */
        (void)clients_add(tx, &limited);
        clients_remove(tx, &limited);
    }
}

int dnat_replace(struct nft *n, const struct publication *old, const struct publication *added,
                 struct err *e)
{
    struct nft_tx *tx = nft_tx_begin(n);
    if (old != NULL)
        remove_publication(tx, old);
    if (added != NULL)
        add_publication(tx, added);
    return nft_tx_commit(tx, e);
}

/* --- the table ------------------------------------------------------------------------------- */

static void put_map(struct nft_tx *tx, const struct port_map *m)
{
    const uint32_t address = m->family == AF_INET ? NFT_TYPE_IPV4 : NFT_TYPE_IPV6;
    const uint32_t before_port =
        m->by_address ? NFT_CONCAT(address, NFT_TYPE_PROTO) : NFT_TYPE_PROTO;
    nft_tx_set(tx, &(struct nft_set){.name = m->name,
                                     .key_type = NFT_CONCAT(before_port, NFT_TYPE_PORT),
                                     .key_bytes = key_bytes(m),
                                     .value_type = NFT_CONCAT(address, NFT_TYPE_PORT),
                                     .value_bytes = address_bytes(m) + WORD_BYTES});
    nft_tx_set_clear(tx, m->name);
}

static void put_dnat_rule(struct nft_tx *tx, const struct port_map *m)
{
    const bool is_ipv4 = m->family == AF_INET;
    const uint32_t address_words = address_bytes(m) / WORD_BYTES;
    struct nftnl_rule *r = rule_new(DNAT_TABLE, PUBLISH);
    uint32_t reg = NFT_REG32_00;
    (is_ipv4 ? rule_if_ipv4 : rule_if_ipv6)(r);
    if (m->by_address) {
        expr_payload(r, NFT_PAYLOAD_NETWORK_HEADER,
                     is_ipv4 ? offsetof(struct iphdr, daddr) : offsetof(struct ip6_hdr, ip6_dst),
                     address_bytes(m), reg);
        reg += address_words;
    }
    expr_meta(r, NFT_META_L4PROTO, reg);
    /* The destination port is at the same offset in TCP, UDP and SCTP. */
    expr_payload(r, NFT_PAYLOAD_TRANSPORT_HEADER, 2, 2, reg + 1);
    expr_look_up(r, m->name, EXPR_REG);
    expr_dnat(r, is_ipv4 ? NFPROTO_IPV4 : NFPROTO_IPV6, NFT_REG32_00 + address_words);
    nft_tx_rule(tx, r);
}

static void put_proxy_rules(struct nft_tx *tx)
{
    static const size_t ends[] = {offsetof(struct ip6_hdr, ip6_dst),
                                  offsetof(struct ip6_hdr, ip6_src)};
    struct nftnl_rule *r;
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        r = rule_new(DNAT_TABLE, PUBLISH);
        rule_if_ipv6(r);
        expr_payload(r, NFT_PAYLOAD_NETWORK_HEADER, ends[i], sizeof(in6addr_loopback), EXPR_REG);
        expr_compare(r, NFT_CMP_EQ, &in6addr_loopback, sizeof(in6addr_loopback));
        rule_accept(r);
        nft_tx_rule(tx, r);
    }
    const uint32_t link_local = htonl(0xfe800000);
    r = rule_new(DNAT_TABLE, PUBLISH);
    rule_if_ipv6(r);
    expr_payload(r, NFT_PAYLOAD_NETWORK_HEADER, offsetof(struct ip6_hdr, ip6_src),
                 sizeof(link_local), EXPR_REG);
    expr_mask(r, htonl(0xffc00000));
    expr_compare(r, NFT_CMP_EQ, &link_local, sizeof(link_local));
    rule_accept(r);
    nft_tx_rule(tx, r);
}

static void put_hook(struct nft_tx *tx, const char *chain, uint32_t hook)
{
    nft_tx_chain(tx, chain, &(struct nft_hook){"nat", hook, NF_IP_PRI_NAT_DST});
    struct nftnl_rule *r = rule_new(DNAT_TABLE, chain);
    rule_if_to_this_host(r);
    rule_jump(r, PUBLISH);
    nft_tx_rule(tx, r);
}

static struct nft_tx *whole_table(struct nft *n, const char *bridge, const struct map *all,
                                  bool from_scratch)
{
    struct nft_tx *tx = nft_tx_begin(n);
    if (from_scratch)
        nft_tx_drop_table(tx);
    nft_tx_chain(tx, PUBLISH, NULL);
    for (size_t i = 0; i < ARRAY_SIZE(maps); i++) {
        put_map(tx, &maps[i]);
        if (i > 0 && maps[i].family != maps[i - 1].family)
            put_proxy_rules(tx);
        put_dnat_rule(tx, &maps[i]);
    }
    put_hook(tx, "prerouting", NF_INET_PRE_ROUTING);
    put_hook(tx, "output", NF_INET_LOCAL_OUT);
    (void)clients_put_base(tx, DNAT_TABLE, bridge); /* nft_tx_ensure() compares the rules itself */
    const struct publication *pub;
    for (size_t it = 0; (pub = map_next(all, &it, NULL, NULL)) != NULL;)
        add_publication(tx, pub);
    return tx;
}

int dnat_ensure(struct nft *n, const char *bridge, const struct map *all, struct err *e)
{
    struct err why = {0};
    if (nft_tx_ensure(whole_table(n, bridge, all, false), &why) == 0)
        return 0;
    /* A chain or a map has another shape. */
    log_warn("network: table inet %s differs from the desired state (%s) -> recreated", DNAT_TABLE,
             why.msg);
    return nft_tx_commit(whole_table(n, bridge, all, true), e);
}
