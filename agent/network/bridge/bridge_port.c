/* bridge_port.c - see bridge_port.h. */
#include "agent/network/bridge/bridge_port.h"

#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <linux/netfilter.h>
#include <linux/netfilter_bridge.h>
#include <stdio.h>
#include <string.h>

#include "agent/network/bridge/bridge.h"
#include "agent/network/bridge/ledger.h"
#include "agent/network/netlink/rtnl_entry.h"
#include "agent/network/nftables/nft.h"
#include "agent/network/nftables/nft_expr.h"
#include "agent/network/nftables/nft_rule.h"
#include "agent/network/nftables/nft_set.h"
#include "common/mem.h"

#define TABLE      "swarm_ports"
#define PREROUTING "prerouting"
#define INPUT      "input"

static const struct nft_set sources = {
    .name = "sources",
    .key_type = NFT_CONCAT(NFT_CONCAT(NFT_TYPE_IFNAME, NFT_TYPE_ETHER), NFT_TYPE_IPV4),
    .key_bytes = IFNAMSIZ + 8 + 4};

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
    mac_of_addr(r->addr, k.mac);
    nft_entries_put(w, &(struct nft_entry){.key = &k, .key_bytes = sizeof(k)});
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

int bridge_port_rules(struct nft *n, const struct ledger *rs, struct err *e)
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
}

int bridge_port_set(struct rtnl *r, struct nft *n, unsigned bridge_index, unsigned index,
                    const struct ledger_record *rec, struct err *e)
{
    struct nft_tx *tx = nft_tx_begin_other(n, NFPROTO_BRIDGE, TABLE);
    struct rtnl_entry entry = {.kind = RTNL_ENTRY_PORT};
    mac_of_addr(rec->addr, entry.mac);
    add_source(tx, rec);
    int rv = nft_tx_commit(tx, e);
    if (rv == 0)
        rv = rtnl_port_set(r, index, bridge_index, RTNL_PORT_ALONE, e);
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
    return nft_tx_commit(tx, e);
}
