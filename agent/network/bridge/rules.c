/* rules.c - see rules.h. */
#include "agent/network/bridge/rules.h"

#include <arpa/inet.h>
#include <linux/netfilter.h>
#include <linux/netfilter_ipv4.h>

#include "agent/network/bridge/host.h"
#include "agent/network/nftables/nft_rule.h"
#include "agent/network/nftables/nft_set.h"
#include "agent/network/ports/clients.h"
#include "common/log.h"

#define MAP_PORTS      "bridge_ports"
#define MAP_ADDR_PORTS "bridge_addr_ports"
#define PUBLISH        "bridge_publish"
#define PREROUTING     "bridge_prerouting"
#define OUTPUT         "bridge_output"
#define POSTROUTING    "bridge_postrouting"
#define RAW            "bridge_raw"
#define FORWARD        "bridge_forward"

static const struct subnet loopback = {.base = 127U << 24, .prefix = 8};

static void put_elements(struct nft_tx *tx, const struct ledger_record *r,
                         void (*put)(struct nft_tx *tx, const char *map, enum nft_map_key key,
                                     const struct nft_element *el))
{
    for (size_t i = 0; i < r->ports_len; i++) {
        const struct network_port *p = &r->ports[i];
        struct nft_element el = {
            .proto = p->proto,
            .addr = p->host_ip,
            .port = p->host_port,
            .to_addr = {htonl(r->addr)},
            .to_port = p->container_port,
        };
        if (p->host_ip.s_addr == INADDR_ANY)
            put(tx, MAP_PORTS, NFT_MAP_PORT, &el);
        else
            put(tx, MAP_ADDR_PORTS, NFT_MAP_ADDR_PORT, &el);
        const struct ip at = ip_from_v4(ntohl(p->host_ip.s_addr));
        const struct clients_port limited = {.proto = p->proto,
                                             .port = p->host_port,
                                             .at = &at,
                                             .n_at = p->host_ip.s_addr != INADDR_ANY,
                                             .clients = &p->clients};
        if (put == nft_tx_element_add)
            (void)clients_add(tx, &limited);
        else
            clients_remove(tx, &limited);
    }
}

static void put_publish(struct nft_tx *tx)
{
    struct nftnl_rule *r = rule_new(NFT_TABLE, PUBLISH);
    rule_dnat_by_map(r, RULE_KEY_ADDR_PORT, MAP_ADDR_PORTS);
    nft_tx_rule(tx, r);
    r = rule_new(NFT_TABLE, PUBLISH);
    rule_dnat_by_map(r, RULE_KEY_PORT, MAP_PORTS);
    nft_tx_rule(tx, r);

    const char *const hooked[] = {PREROUTING, OUTPUT};
    for (size_t i = 0; i < 2; i++) {
        r = rule_new(NFT_TABLE, hooked[i]);
        rule_if_ipv4(r);
        rule_if_to_this_host(r);
        rule_jump(r, PUBLISH);
        nft_tx_rule(tx, r);
    }
}

static void put_masquerade(struct nft_tx *tx, const char *bridge, struct subnet subnet)
{
    struct nftnl_rule *r = rule_new(NFT_TABLE, POSTROUTING);
    rule_if_ipv4(r);
    rule_if_source(r, subnet);
    rule_if_out(r, RULE_IS_NOT, bridge);
    rule_masquerade(r);
    nft_tx_rule(tx, r);

    /* Without these two the answer would go from container to container past the NAT, or to the
     * container's own 127.0.0.1. */
    const struct subnet sources[] = {subnet, loopback};
    for (size_t i = 0; i < 2; i++) {
        r = rule_new(NFT_TABLE, POSTROUTING);
        rule_if_out(r, RULE_IS, bridge);
        rule_if_dnated(r);
        rule_if_ipv4(r);
        rule_if_source(r, sources[i]);
        rule_masquerade(r);
        nft_tx_rule(tx, r);
    }
}

static void if_not_in(void *r, const char *ifname)
{
    rule_if_not_in(r, ifname);
}

static void if_not_out(void *r, const char *ifname)
{
    rule_if_out(r, RULE_IS_NOT, ifname);
}

size_t rules_no_router(struct nft_tx *tx, const char *table, const char *chain,
                       void (*if_family)(struct nftnl_rule *r))
{
    struct nftnl_rule *r = rule_new(table, chain);
    rule_if_in_kind(r, "bridge");
    host_each_uplink(if_not_in, r);
    rule_accept(r);
    nft_tx_rule(tx, r);

    r = rule_new(table, chain);
    rule_if_out_kind(r, "bridge");
    host_each_uplink(if_not_out, r);
    rule_accept(r);
    nft_tx_rule(tx, r);

    r = rule_new(table, chain);
    rule_if_known_flow(r);
    rule_accept(r);
    nft_tx_rule(tx, r);

    r = rule_new(table, chain);
    rule_if_dnated(r);
    rule_accept(r);
    nft_tx_rule(tx, r);

    r = rule_new(table, chain);
    if_family(r);
    rule_drop(r);
    nft_tx_rule(tx, r);
    return 5;
}

static void put_filters(struct nft_tx *tx, const char *bridge)
{
    struct nftnl_rule *r = rule_new(NFT_TABLE, RAW);
    rule_if_not_in(r, "lo");
    rule_if_ipv4(r);
    rule_if_destination(r, loopback);
    rule_drop(r);
    nft_tx_rule(tx, r);

    r = rule_new(NFT_TABLE, RAW);
    rule_if_in(r, bridge);
    rule_if_ipv4(r);
    rule_if_tells_mtu(r, AF_INET);
    rule_drop(r);
    nft_tx_rule(tx, r);

    r = rule_new(NFT_TABLE, RAW);
    rule_if_in(r, bridge);
    rule_if_proto(r, IPPROTO_ESP);
    rule_drop(r);
    nft_tx_rule(tx, r);

    r = rule_new(NFT_TABLE, FORWARD);
    rule_if_out(r, RULE_IS, bridge);
    rule_if_known_flow(r);
    rule_accept(r);
    nft_tx_rule(tx, r);

    r = rule_new(NFT_TABLE, FORWARD);
    rule_if_out(r, RULE_IS, bridge);
    rule_if_dnated(r);
    rule_accept(r);
    nft_tx_rule(tx, r);

    r = rule_new(NFT_TABLE, FORWARD);
    rule_if_out(r, RULE_IS, bridge);
    rule_drop(r);
    nft_tx_rule(tx, r);

    r = rule_new(NFT_TABLE, FORWARD);
    rule_if_in(r, bridge);
    rule_accept(r);
    nft_tx_rule(tx, r);
}

static struct nft_tx *whole_table(struct nft *n, const char *bridge, struct subnet subnet,
                                  const struct ledger *rs, bool from_scratch)
{
    struct nft_tx *tx = nft_tx_begin(n);
    if (from_scratch)
        nft_tx_drop_table(tx);
    nft_tx_map(tx, MAP_PORTS, NFT_MAP_PORT);
    nft_tx_map(tx, MAP_ADDR_PORTS, NFT_MAP_ADDR_PORT);
    nft_tx_chain(tx, PUBLISH, NULL);
    nft_tx_chain(tx, PREROUTING, &(struct nft_hook){"nat", NF_INET_PRE_ROUTING, NF_IP_PRI_NAT_DST});
    nft_tx_chain(tx, OUTPUT, &(struct nft_hook){"nat", NF_INET_LOCAL_OUT, NF_IP_PRI_NAT_DST});
    nft_tx_chain(tx, POSTROUTING,
                 &(struct nft_hook){"nat", NF_INET_POST_ROUTING, NF_IP_PRI_NAT_SRC});
    nft_tx_chain(tx, RAW, &(struct nft_hook){"filter", NF_INET_PRE_ROUTING, NF_IP_PRI_RAW});
    nft_tx_chain(tx, FORWARD, &(struct nft_hook){"filter", NF_INET_FORWARD, NF_IP_PRI_FILTER});
    put_publish(tx);
    put_masquerade(tx, bridge, subnet);
    put_filters(tx, bridge);
    (void)clients_put_base(tx, NFT_TABLE, bridge);
    if (host_forwards_for_us_only(rs))
        rules_no_router(tx, NFT_TABLE, FORWARD, rule_if_ipv4);
    size_t it = 0;
    const struct ledger_record *r;
    while ((r = map_next(&rs->by_id, &it, NULL, NULL)) != NULL)
        put_elements(tx, r, nft_tx_element_add);
    return tx;
}

int rules_apply(struct nft *n, const char *bridge, struct subnet subnet, const struct ledger *rs,
                struct err *e)
{
    if (nft_tx_ensure(whole_table(n, bridge, subnet, rs, false), e) == 0)
        return 0;
    /* A chain or map of ours has another shape: somebody's change, or an older version's. */
    log_warn("network: table inet %s differs from the desired state (%s) -> recreated", NFT_TABLE,
             e != NULL ? e->msg : "");
    return nft_tx_commit(whole_table(n, bridge, subnet, rs, true), e);
}

int rules_publish(struct nft *n, const struct ledger_record *r, struct err *e)
{
    if (r->ports_len == 0)
        return 0;
    struct nft_tx *tx = nft_tx_begin(n);
    put_elements(tx, r, nft_tx_element_add);
    return nft_tx_commit(tx, e);
}

int rules_withdraw(struct nft *n, const struct ledger_record *r, struct err *e)
{
    if (r->ports_len == 0)
        return 0;
    struct nft_tx *tx = nft_tx_begin(n);
    put_elements(tx, r, nft_tx_element_del);
    return nft_tx_commit(tx, e);
}
