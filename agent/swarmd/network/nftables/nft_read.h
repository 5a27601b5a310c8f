/* nft_read.h - what the kernel has in a table, to compare with what it should have.
 *
 * ERR_NOT_FOUND: there is no such table or set. ERR_CONFLICT: it changed while it was read; what
 * the callback saw until then is void. */
#ifndef AGENT_NETWORK_NFT_READ_H
#define AGENT_NETWORK_NFT_READ_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

#define NFT_READ_MAX (1 << 18)

struct nft;
struct nft_entry;

/* One more with each transaction that changed anything in this network namespace, whoever made it
 * and in whatever table: as long as it is the same, so are all rules. */
int nft_read_generation(struct nft *n, uint32_t *ret, struct err *e);

/* Every table of this network namespace, whoever made it; the array is the caller's to free. */
struct nft_table_name {
    uint8_t family; /* NFPROTO_... */
    bool is_dormant;
    char name[256];
};
int nft_read_tables(struct nft *n, struct nft_table_name **ret, size_t *ret_n, struct err *e);

/* How many rules the table has, in all its chains. */
int nft_read_rules(struct nft *n, size_t *ret, struct err *e);

/* Shows the chain of each, and the sum that it had when nft_tx_rule() wrote it; 0: somebody else
 * did. */
int nft_read_chains(struct nft *n, void (*on_rule)(void *arg, const char *chain, uint64_t sum),
                    void *arg, struct err *e);

/* The packets that the counters in a chain's rules have seen, together. */
int nft_read_counter(struct nft *n, const char *chain, uint64_t *ret, struct err *e);

/* The sets and maps of the table; the array is the caller's to free. */
struct nft_set_form {
    char name[64];
    uint32_t key_type;   /* NFT_CONCAT() of enum nft_type */
    uint32_t value_type; /* 0: it is no map */
    uint32_t flags;      /* as in struct nft_set */
};
int nft_read_sets(struct nft *n, struct nft_set_form **ret, size_t *ret_n, struct err *e);

/* Shows each entry of a set or map; what it points to lives as long as the callback. */
int nft_read_set(struct nft *n, const char *set,
                 void (*on_entry)(void *arg, const struct nft_entry *en), void *arg, struct err *e);

#endif
