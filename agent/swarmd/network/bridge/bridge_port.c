/* bridge_port.c - see bridge_port.h. */
#include "agent/swarmd/network/bridge/bridge_port.h"

#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <linux/netfilter.h>
#include <linux/netfilter_bridge.h>
#include <stdio.h>
#include <string.h>

#include "agent/swarmd/network/bridge/bridge.h"
#include "agent/swarmd/network/bridge/ledger.h"
#include "agent/swarmd/network/netlink/rtnl_entry.h"
#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/nftables/nft_expr.h"
#include "agent/swarmd/network/nftables/nft_rule.h"
#include "agent/swarmd/network/nftables/nft_set.h"
#include "common/mem.h"

#define TABLE      "swarm_ports"
#define PREROUTING "prerouting"
#define FORWARD    "forward"
#define INPUT      "input"

static const struct nft_set sources = {
    .name = "sources",
    .key_type = NFT_CONCAT(NFT_CONCAT(NFT_TYPE_IFNAME, NFT_TYPE_ETHER), NFT_TYPE_IPV4),
    .key_bytes = IFNAMSIZ + 8 + 4};

static const struct nft_set members = {
    .name = "members", .key_type = NFT_TYPE_IFNAME, .key_bytes = IFNAMSIZ};
static const struct nft_set links = {
    .name = "links",
    .key_type = NFT_CONCAT(NFT_CONCAT(NFT_CONCAT(NFT_TYPE_IFNAME, NFT_TYPE_IFNAME), NFT_TYPE_PROTO),
                           NFT_TYPE_PORT),
    .key_bytes = 2 * IFNAMSIZ + 8};

void bridge_port_name(uint32_t addr, char ret[IFNAMSIZ])
{
    snprintf(ret, IFNAMSIZ, BRIDGE_VETH_PREFIX "%08x", addr);
}

bool bridge_port_parse(const char *name, uint32_t *ret_addr)
{
    int end = 0;
    return sscanf(name, BRIDGE_VETH_PREFIX "%8x%n", ret_addr, &end) == 1 && name[end] == '\0';
}

/* --- the table ------------------------------------------------------------------------------- */

/* Parts of a key fill whole 32-bit words. */
struct key {
    char port[IFNAMSIZ];
    uint8_t mac[8];
    uint32_t addr;
};

static void put_entry(struct nft_entries *w, const struct ledger_record *r)
{
    struct key k = {.addr = htonl(r->addr)};
    bridge_port_name(r->addr, k.port);
    ledger_record_mac(r, k.mac);
    nft_entries_put(w, &(struct nft_entry){.key = &k, .key_bytes = sizeof(k)});
    for (size_t i = 0; i < r->settings.addresses.n_link_local; i++) { /* all IPv4 */
        memcpy(&k.addr, r->settings.addresses.link_local[i].b, sizeof(k.addr));
        nft_entries_put(w, &(struct nft_entry){.key = &k, .key_bytes = sizeof(k)});
    }
}

static void put_rule(struct nft_tx *tx, struct nftnl_rule *r, void (*verdict)(struct nftnl_rule *r))
{
    verdict(r);
    nft_tx_rule(tx, r);
}

static void put_rules(struct nft_tx *tx)
{
    static const enum rule_field ip[] = {RULE_IN_NAME, RULE_ETHER_SOURCE, RULE_IPV4_SOURCE};
    static const enum rule_field arp[] = {RULE_IN_NAME, RULE_ETHER_SOURCE, RULE_ARP_SOURCE};
    static const enum rule_field says[] = {RULE_IN_NAME, RULE_ARP_ETHER_SOURCE, RULE_ARP_SOURCE};
    static const uint8_t kept[] = {0x01, 0x80, 0xc2, 0, 0};

    struct nftnl_rule *r = rule_new(TABLE, PREROUTING);
    expr_meta(r, NFT_META_IIFNAME, EXPR_REG);
    expr_compare(r, NFT_CMP_NEQ, BRIDGE_VETH_PREFIX, strlen(BRIDGE_VETH_PREFIX));
    put_rule(tx, r, rule_accept);

    r = rule_new(TABLE, PREROUTING);
    rule_if_ethertype(r, ETH_P_IP);
    rule_if_in_set(r, RULE_IS, sources.name, ip, ARRAY_SIZE(ip));
    put_rule(tx, r, rule_accept);

    r = rule_new(TABLE, PREROUTING);
    rule_if_ethertype(r, ETH_P_ARP);
    rule_if_in_set(r, RULE_IS, sources.name, arp, ARRAY_SIZE(arp));
    rule_if_in_set(r, RULE_IS, sources.name, says, ARRAY_SIZE(says));
    put_rule(tx, r, rule_accept);
    put_rule(tx, rule_new(TABLE, PREROUTING), rule_drop);

    r = rule_new(TABLE, INPUT);
    rule_if_in_prefix(r, BRIDGE_VETH_PREFIX);
    expr_payload(r, NFT_PAYLOAD_LL_HEADER, 0, sizeof(kept), EXPR_REG);
    expr_compare(r, NFT_CMP_EQ, kept, sizeof(kept));
    put_rule(tx, r, rule_drop);
}

static void put_member(struct nft_tx *tx, const struct ledger_record *r,
                       void (*begin)(struct nft_entries *w, struct nft_tx *tx, const char *set))
{
    struct nft_entries w;
    char name[IFNAMSIZ] = "";
    if (!r->is_member)
        return;
    bridge_port_name(r->addr, name);
    begin(&w, tx, members.name);
    nft_entries_put(&w, &(struct nft_entry){.key = name, .key_bytes = sizeof(name)});
    nft_entries_end(&w);
}

static void put_links(struct nft_tx *tx, const struct ledger *rs, const struct ledger_record *r)
{
    struct nft_entries w;
    nft_entries_add(&w, tx, links.name);
    for (const struct network_link *l = r->links; l < r->links + r->n_links; l++) {
        const struct ledger_record *to = ledger_get(rs, l->container_id);
        struct {
            char client[IFNAMSIZ], server[IFNAMSIZ];
            uint8_t proto[4];
            uint16_t port[2];
        } k = {.proto = {l->proto}, .port = {htons(l->port)}};
        if (to == NULL)
            continue;
        bridge_port_name(r->addr, k.client);
        bridge_port_name(to->addr, k.server);
        nft_entries_put(&w, &(struct nft_entry){.key = &k, .key_bytes = sizeof(k)});
    }
    nft_entries_end(&w);
}

/* `port`: where the server's is in the transport header. */
static void accept_linked(struct nft_tx *tx, uint32_t client, uint32_t server, size_t port)
{
    struct nftnl_rule *r = rule_new(TABLE, FORWARD);
    expr_meta(r, client, NFT_REG_1);
    expr_meta(r, server, NFT_REG_2);
    expr_meta(r, NFT_META_L4PROTO, NFT_REG32_08);
    expr_payload(r, NFT_PAYLOAD_TRANSPORT_HEADER, port, 2, NFT_REG32_09);
    expr_if_in(r, links.name, 0);
    put_rule(tx, r, rule_accept);
}

/* The kernel keeps isolated ports from each other, but not from a member's. */
static void put_forward(struct nft_tx *tx, bool no_icc)
{
    static const uint32_t ends[] = {NFT_META_IIFNAME, NFT_META_OIFNAME};
    nft_tx_chain(tx, FORWARD,
                 &(struct nft_hook){"filter", NF_BR_FORWARD, NF_BR_PRI_FILTER_BRIDGED});
    struct nftnl_rule *r = rule_new(TABLE, FORWARD);
    expr_meta(r, NFT_META_IIFNAME, EXPR_REG);
    expr_compare(r, NFT_CMP_NEQ, BRIDGE_VETH_PREFIX, strlen(BRIDGE_VETH_PREFIX));
    put_rule(tx, r, rule_accept);
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        r = rule_new(TABLE, FORWARD);
        expr_meta(r, ends[i], EXPR_REG);
        expr_if_in(r, members.name, NFT_LOOKUP_F_INV);
        put_rule(tx, r, rule_drop);
    }
    if (!no_icc)
        return;
    r = rule_new(TABLE, FORWARD);
    rule_if_ethertype(r, ETH_P_ARP);
    put_rule(tx, r, rule_accept);
    accept_linked(tx, NFT_META_IIFNAME, NFT_META_OIFNAME, 2);
    accept_linked(tx, NFT_META_OIFNAME, NFT_META_IIFNAME, 0);
    put_rule(tx, rule_new(TABLE, FORWARD), rule_drop);
}

int bridge_port_rules(struct nft *n, const struct ledger *rs, bool no_icc, struct err *e)
{
    struct nft_tx *tx = nft_tx_begin_other(n, NFPROTO_BRIDGE, TABLE);
    struct nft_entries w;
    const struct ledger_record *r;
    nft_tx_drop_table(tx); /* whatever it was */
    nft_tx_set(tx, &sources);
    nft_entries_add(&w, tx, sources.name);
    for (size_t it = 0; (r = map_next(&rs->by_id, &it, NULL, NULL)) != NULL;)
        put_entry(&w, r);
    nft_entries_end(&w);
    nft_tx_chain(tx, PREROUTING,
                 &(struct nft_hook){"filter", NF_BR_PRE_ROUTING, NF_BR_PRI_FILTER_BRIDGED});
    nft_tx_chain(tx, INPUT, &(struct nft_hook){"filter", NF_BR_LOCAL_IN, NF_BR_PRI_FILTER_BRIDGED});
    put_rules(tx);
    nft_tx_set(tx, &members);
    nft_tx_set(tx, &links);
    for (size_t it = 0; (r = map_next(&rs->by_id, &it, NULL, NULL)) != NULL;) {
        put_member(tx, r, nft_entries_add);
        if (no_icc)
            put_links(tx, rs, r);
    }
    put_forward(tx, no_icc);
    return nft_tx_ensure(tx, e);
}

/* --- one port -------------------------------------------------------------------------------- */

static void add_source(struct nft_tx *tx, const struct ledger_record *rec)
{
    struct nft_entries w;
    nft_tx_set(tx, &sources); /* `nft flush ruleset`: it comes back with bridge_port_rules() */
    nft_entries_add(&w, tx, sources.name);
    put_entry(&w, rec);
    nft_entries_end(&w);
    if (rec->is_member)
        nft_tx_set(tx, &members);
    put_member(tx, rec, nft_entries_add);
}

int bridge_port_set(struct rtnl *r, struct nft *n, unsigned bridge_index, unsigned index,
                    const struct ledger_record *rec, struct err *e)
{
    struct nft_tx *tx = nft_tx_begin_other(n, NFPROTO_BRIDGE, TABLE);
    struct rtnl_entry entry = {.kind = RTNL_ENTRY_PORT};
    ledger_record_mac(rec, entry.mac);
    add_source(tx, rec);
    int rv = nft_tx_commit(tx, e);
    if (rv == 0)
        rv = rtnl_port_set(r, index, bridge_index,
                           rec->is_member ? RTNL_PORT_ANSWERS : RTNL_PORT_ALONE, e);
    return rv < 0 ? rv : rtnl_entries_put(r, index, &entry, 1, e);
}

int bridge_port_unset(struct nft *n, const struct ledger_record *rec, struct err *e)
{
    struct nft_tx *tx = nft_tx_begin_other(n, NFPROTO_BRIDGE, TABLE);
    struct nft_entries w;
    add_source(tx, rec); /* to delete what is not there would fail */
    nft_entries_delete(&w, tx, sources.name);
    put_entry(&w, rec);
    nft_entries_end(&w);
    put_member(tx, rec, nft_entries_delete);
    return nft_tx_commit(tx, e);
}
