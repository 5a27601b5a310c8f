/* nft_words.h - a table of nftables in words, for people and to compare: not in nft's own language.
 *
 *     chain output                2 rules
 *     to4 10.0.1.2                vip_10.0.1.2
 *     overlay_ports so001001-000005
 *
 * Left out is what nobody keeps: entries that rules add or time ends, and which number something
 * has (a task of its service, a service's chain). */
#ifndef AGENT_NETWORK_NFT_WORDS_H
#define AGENT_NETWORK_NFT_WORDS_H

#include "common/err.h"

struct nft;

/* Shows each line, borrowed for the call; `value` may be "". A table that is not there has none.
 * ERR_CONFLICT: it changed meanwhile, and what was shown is void. */
int nft_words(struct nft *n, void (*on_line)(void *arg, const char *name, const char *value),
              void *arg, struct err *e);

#endif
