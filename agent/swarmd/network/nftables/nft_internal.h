/* nft_internal.h - what nft.c (transactions), nft_set.c (sets and maps) and nft_read.c share. */
#ifndef AGENT_NETWORK_NFT_INTERNAL_H
#define AGENT_NETWORK_NFT_INTERNAL_H

#include <libmnl/libmnl.h>
#include <stdint.h>

#include "agent/swarmd/network/nftables/nft.h"
#include "common/buf.h"

/* Room that one message may take: a rule is a few hundred bytes. */
#define NFT_MESSAGE_BYTES 4096

struct nft {
    struct mnl_socket *socket;
    uint8_t family; /* of the table: NFPROTO_INET, ... */
    const char *table;
    uint32_t seq;
    uint32_t commits;
};

struct nft_tx {
    struct nft *nft;
    uint8_t family;
    const char *table;
    struct buf bytes;
    uint32_t set_id; /* names a set or map within its transaction */
};

const char *nft_family_name(uint8_t family);
void nft_tx_free(struct nft_tx *tx);

/* A rule's user data, as libnftnl/udata.h has them: what it was when we wrote it. */
#define NFT_MARK 0x73 /* a type that nft does not know, and passes over */
struct nft_mark {
    uint8_t type, bytes;
    uint64_t sum;
} __attribute__((packed));

/* A message is written in place: one can be open at a time. */
struct nlmsghdr *nft_message_begin(struct nft_tx *tx, uint16_t type, uint16_t flags);
void nft_message_end(struct nft_tx *tx, const struct nlmsghdr *nlh);

/* Shows each entry that the message adds to a set. */
struct nft_entry;
void nft_message_entries(const struct nlmsghdr *nlh,
                         void (*on_entry)(void *arg, const struct nft_entry *en), void *arg);

/* After a dump that was left before its end: a new socket. */
int nft_renew(struct nft *n, struct err *e);

/* libnftnl's objects are small; without memory for them there is nothing left to do. */
void *nft_must(void *p);

#endif
