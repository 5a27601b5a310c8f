/* nft_set.c - see nft_set.h. Entries are written by libmnl alone: libnftnl makes several objects of
 * each, which takes longer than the kernel takes to add it. */
#include "agent/swarmd/network/nftables/nft_set.h"

#include <arpa/inet.h>
#include <assert.h>
#include <endian.h>
#include <libnftnl/set.h>
#include <libnftnl/udata.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <stddef.h>
#include <string.h>

#include "agent/swarmd/network/nftables/nft_internal.h"

/* How often the kernel looks for entries that have ended. Its own default is a second, in every
 * container, for ever; a lookup passes over them anyway. */
#define GC_INTERVAL_MS 600000
#define GC_LIMITED_MS  30000 /* in a set with a size, they take the room of new ones until then */

#define HOST_BYTE_ORDER 1   /* nftables' include/datatype.h: BYTEORDER_HOST_ENDIAN */
#define ENTRY_BYTES_MAX 256 /* two long keys, a chain's name and the headers of all */

static struct nftnl_set *set_named(const struct nft_tx *tx, const char *name)
{
    struct nftnl_set *s = nft_must(nftnl_set_alloc());
    nftnl_set_set_u32(s, NFTNL_SET_FAMILY, NFPROTO_INET);
    nftnl_set_set_str(s, NFTNL_SET_TABLE, tx->table);
    nftnl_set_set_str(s, NFTNL_SET_NAME, name);
    return s;
}

/* Names are texts in the host's byte order, as nft sees it: it would print them backwards. */
static void say_byte_order(struct nftnl_set *s)
{
    struct nftnl_udata_buf *b = nft_must(nftnl_udata_buf_alloc(NFT_USERDATA_MAXLEN));
    nftnl_udata_put_u32(b, NFTNL_UDATA_SET_KEYBYTEORDER, HOST_BYTE_ORDER);
    nftnl_set_set_data(s, NFTNL_SET_USERDATA, nftnl_udata_buf_data(b), nftnl_udata_buf_len(b));
    nftnl_udata_buf_free(b);
}

void nft_tx_set(struct nft_tx *tx, const struct nft_set *spec)
{
    struct nftnl_set *s = set_named(tx, spec->name);
    uint32_t flags = spec->flags;
    if (spec->value_type != 0) {
        flags |= NFT_SET_MAP;
        nftnl_set_set_u32(s, NFTNL_SET_DATA_TYPE, spec->value_type);
        nftnl_set_set_u32(s, NFTNL_SET_DATA_LEN, spec->value_bytes);
    }
    if ((flags & NFT_SET_TIMEOUT) != 0)
        nftnl_set_set_u32(s, NFTNL_SET_GC_INTERVAL,
                          spec->size_max > 0 ? GC_LIMITED_MS : GC_INTERVAL_MS);
    if (spec->size_max > 0)
        nftnl_set_set_u32(s, NFTNL_SET_DESC_SIZE, spec->size_max);
    nftnl_set_set_u32(s, NFTNL_SET_FLAGS, flags);
    nftnl_set_set_u32(s, NFTNL_SET_ID, ++tx->set_id);
    nftnl_set_set_u32(s, NFTNL_SET_KEY_TYPE, spec->key_type);
    nftnl_set_set_u32(s, NFTNL_SET_KEY_LEN, spec->key_bytes);
    if (spec->part_bytes[0] != 0)
        nftnl_set_set_data(s, NFTNL_SET_DESC_CONCAT, spec->part_bytes,
                           (uint32_t)strlen((const char *)spec->part_bytes));
    if (spec->key_type == NFT_TYPE_IFNAME)
        say_byte_order(s);
    struct nlmsghdr *nlh = nft_message_begin(tx, NFT_MSG_NEWSET, NLM_F_CREATE);
    nftnl_set_nlmsg_build_payload(nlh, s);
    nft_message_end(tx, nlh);
    nftnl_set_free(s);
}

void nft_tx_set_clear(struct nft_tx *tx, const char *name)
{
    /* a deletion without entries: all of them */
    struct nlmsghdr *nlh = nft_message_begin(tx, NFT_MSG_DELSETELEM, 0);
    mnl_attr_put_strz(nlh, NFTA_SET_ELEM_LIST_TABLE, tx->table);
    mnl_attr_put_strz(nlh, NFTA_SET_ELEM_LIST_SET, name);
    nft_message_end(tx, nlh);
}

void nft_tx_set_delete(struct nft_tx *tx, const char *name)
{
    struct nlmsghdr *nlh = nft_message_begin(tx, NFT_MSG_DELSET, 0);
    mnl_attr_put_strz(nlh, NFTA_SET_TABLE, tx->table);
    mnl_attr_put_strz(nlh, NFTA_SET_NAME, name);
    nft_message_end(tx, nlh);
}

void nft_entries_add(struct nft_entries *w, struct nft_tx *tx, const char *set)
{
    *w = (struct nft_entries){.tx = tx, .set = set, .type = NFT_MSG_NEWSETELEM};
}

void nft_entries_delete(struct nft_entries *w, struct nft_tx *tx, const char *set)
{
    *w = (struct nft_entries){.tx = tx, .set = set, .type = NFT_MSG_DELSETELEM};
}

static void open_message(struct nft_entries *w)
{
    w->nlh = nft_message_begin(w->tx, w->type, w->type == NFT_MSG_NEWSETELEM ? NLM_F_CREATE : 0);
    mnl_attr_put_strz(w->nlh, NFTA_SET_ELEM_LIST_TABLE, w->tx->table);
    mnl_attr_put_strz(w->nlh, NFTA_SET_ELEM_LIST_SET, w->set);
    w->list = mnl_attr_nest_start(w->nlh, NFTA_SET_ELEM_LIST_ELEMENTS);
}

static void close_message(struct nft_entries *w)
{
    mnl_attr_nest_end(w->nlh, w->list);
    nft_message_end(w->tx, w->nlh);
    w->nlh = NULL;
}

static void put_value(struct nlmsghdr *nlh, const struct nft_entry *en)
{
    struct nlattr *data = mnl_attr_nest_start(nlh, NFTA_SET_ELEM_DATA);
    if (en->chain != NULL) {
        struct nlattr *verdict = mnl_attr_nest_start(nlh, NFTA_DATA_VERDICT);
        mnl_attr_put_u32(nlh, NFTA_VERDICT_CODE, htonl((uint32_t)NFT_GOTO));
        mnl_attr_put_strz(nlh, NFTA_VERDICT_CHAIN, en->chain);
        mnl_attr_nest_end(nlh, verdict);
    } else {
        mnl_attr_put(nlh, NFTA_DATA_VALUE, en->value_bytes, en->value);
    }
    mnl_attr_nest_end(nlh, data);
}

static void put_key(struct nlmsghdr *nlh, uint16_t type, const void *key, uint32_t bytes)
{
    struct nlattr *nest = mnl_attr_nest_start(nlh, type);
    mnl_attr_put(nlh, NFTA_DATA_VALUE, bytes, key);
    mnl_attr_nest_end(nlh, nest);
}

void nft_entries_put(struct nft_entries *w, const struct nft_entry *en)
{
    if (w->nlh == NULL)
        open_message(w);
    struct nlattr *el = mnl_attr_nest_start(w->nlh, NFTA_LIST_ELEM);
    put_key(w->nlh, NFTA_SET_ELEM_KEY, en->key, en->key_bytes);
    if (en->key_end != NULL)
        put_key(w->nlh, NFTA_SET_ELEM_KEY_END, en->key_end, en->key_bytes);
    if (w->type == NFT_MSG_NEWSETELEM && (en->chain != NULL || en->value != NULL))
        put_value(w->nlh, en);
    if (w->type == NFT_MSG_NEWSETELEM && en->timeout_s != 0)
        mnl_attr_put_u64(w->nlh, NFTA_SET_ELEM_TIMEOUT, htobe64(en->timeout_s * UINT64_C(1000)));
    mnl_attr_nest_end(w->nlh, el);
    if (w->nlh->nlmsg_len + ENTRY_BYTES_MAX > NFT_MESSAGE_BYTES)
        close_message(w);
}

void nft_entries_end(struct nft_entries *w)
{
    if (w->nlh != NULL)
        close_message(w);
}
