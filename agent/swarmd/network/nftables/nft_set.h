/* nft_set.h - sets and maps of a table, for the transactions of nft.h.
 *
 * A set has keys; a map has for each key a value, or a chain in which the packet goes on. To change
 * them never changes a rule, and however many there are, a packet finds its own in one step. */
#ifndef AGENT_NETWORK_NFT_SET_H
#define AGENT_NETWORK_NFT_SET_H

#include <netinet/in.h>
#include <stdint.h>

struct nft_tx;
struct nlattr;
struct nlmsghdr;

/* Of what keys and values are made, for `nft list` to print them (nftables' include/datatype.h).
 * Each part of a concatenation fills whole 32-bit words, from its first byte on. */
enum nft_type {
    NFT_TYPE_IPV4 = 7,
    NFT_TYPE_IPV6 = 8,
    NFT_TYPE_ETHER = 9,
    NFT_TYPE_PROTO = 12,
    NFT_TYPE_PORT = 13,
    NFT_TYPE_MARK = 19, /* a number, in the host's byte order */
    NFT_TYPE_IFNAME = 41,
};
#define NFT_CONCAT(a, b) ((uint32_t)(a) << 6 | (uint32_t)(b))
#define NFT_TYPE_CHAIN   0xffffff00U /* as the value of a map */

struct nft_set {
    const char *name;
    uint32_t key_type, key_bytes;
    uint32_t value_type, value_bytes; /* both 0: it is no map; bytes are 0 for chains */
    /* NFT_SET_TIMEOUT: entries may end by themselves. NFT_SET_EVAL: rules add some; then the first,
     * too, or the kernel looks through it every second. */
    uint32_t flags;
    /* NFT_SET_INTERVAL | NFT_SET_CONCAT: each part of the key may be a range. How many bytes each
     * has, ended by 0. */
    uint8_t part_bytes[8];
    /* Only for one that strangers' packets fill: the kernel keeps room for as many entries, used or
     * not. 0: no limit. */
    uint32_t size_max;
};

/* Makes it, if it is not there. If it is and has another form, the transaction fails. */
void nft_tx_set(struct nft_tx *tx, const struct nft_set *s);
void nft_tx_set_clear(struct nft_tx *tx, const char *name);
void nft_tx_set_delete(struct nft_tx *tx, const char *name); /* no rule may use it any more */

struct nft_entry {
    const void *key;
    uint32_t key_bytes;
    const void *key_end; /* the last that is meant, part by part; NULL: only `key` is */
    const void *value;   /* of a map */
    uint32_t value_bytes;
    const char *chain;  /* of a map to chains */
    uint32_t timeout_s; /* 0: it stays */
};

/* Writes many entries, some dozens to a message. Nothing else may be added to the transaction
 * between begin and end.
 *
 * To add what is there with the same value is no error; with another it is. To delete what is not
 * there is one: who does not know adds it first, in the same transaction. */
struct nft_entries {
    struct nft_tx *tx;
    const char *set;
    uint16_t type;
    struct nlmsghdr *nlh; /* NULL: no message is open */
    struct nlattr *list;
};
void nft_entries_add(struct nft_entries *w, struct nft_tx *tx, const char *set);
void nft_entries_delete(struct nft_entries *w, struct nft_tx *tx, const char *set);
void nft_entries_put(struct nft_entries *w, const struct nft_entry *en);
void nft_entries_end(struct nft_entries *w);

#endif
