/* nft_words.c - see nft_words.h. */
#include "agent/swarmd/network/nftables/nft_words.h"

#include <arpa/inet.h>
#include <linux/netfilter/nf_tables.h>
#include <net/if.h>

#include "agent/swarmd/network/nftables/nft_read.h"
#include "agent/swarmd/network/nftables/nft_set.h"
#include "common/buf.h"
#include "common/ip.h"
#include "common/map.h"
#include "common/mem.h"

#define TYPE_BITS 6 /* of each part, in the type of a concatenation */
#define PARTS_MAX 5

struct words {
    void (*on_line)(void *arg, const char *name, const char *value);
    void *arg;
    const struct nft_set_form *set;
    struct buf name, value;
};

/* ---------------------------------------------------------------- entries */

static void add_ip(struct buf *b, uint8_t family, const uint8_t *p, size_t n)
{
    struct ip ip = {.family = family};
    memcpy(ip.b, p, n);
    buf_adds(b, ip_text(ip).s);
}

/* Returns how many bytes of the key the part takes. */
static size_t add_part(struct buf *b, uint32_t type, const uint8_t *p, size_t n)
{
    static const size_t sizes[] = {
        [NFT_TYPE_IPV4] = 4, [NFT_TYPE_IPV6] = 16, [NFT_TYPE_ETHER] = 6,  [NFT_TYPE_PROTO] = 1,
        [NFT_TYPE_PORT] = 2, [NFT_TYPE_MARK] = 4,  [NFT_TYPE_IFNAME] = 16};
    size_t size = type < ARRAY_SIZE(sizes) ? sizes[type] : 0;
    uint16_t port;
    if (size == 0 || size > n) {
        for (size_t i = 0; i < n; i++)
            buf_addf(b, "%02x", p[i]);
        return n;
    }
    switch (type) {
    case NFT_TYPE_IPV4:
        add_ip(b, AF_INET, p, size);
        break;
    case NFT_TYPE_IPV6:
        add_ip(b, AF_INET6, p, size);
        break;
    case NFT_TYPE_ETHER:
        buf_addf(b, "%02x:%02x:%02x:%02x:%02x:%02x", p[0], p[1], p[2], p[3], p[4], p[5]);
        break;
    case NFT_TYPE_PROTO:
        buf_adds(b, p[0] == IPPROTO_TCP ? "tcp" : p[0] == IPPROTO_UDP ? "udp" : "sctp");
        break;
    case NFT_TYPE_PORT:
        memcpy(&port, p, sizeof(port));
        buf_addf(b, "%u", ntohs(port));
        break;
    case NFT_TYPE_IFNAME:
        buf_addf(b, "%.*s", IFNAMSIZ, (const char *)p);
        break;
    default: /* a mark: counts entries */
        buf_adds(b, "#");
    }
    return (size + 3) & ~(size_t)3;
}

static void add_data(struct buf *b, uint32_t type, const void *data, size_t n)
{
    const uint8_t *p = data;
    int parts = 1;
    while (parts < PARTS_MAX && type >> (TYPE_BITS * parts) != 0)
        parts++;
    for (int i = parts - 1; i >= 0 && n > 0; i--) {
        size_t used = add_part(b, type >> (TYPE_BITS * i) & ((1 << TYPE_BITS) - 1), p, n);
        used = used < n ? used : n;
        p += used;
        n -= used;
        if (i > 0)
            buf_adds(b, " ");
    }
}

/* Which number a chain has is of no interest. */
static void add_chain(struct buf *b, const char *chain)
{
    size_t n = strcspn(chain, "_");
    bool is_numbered =
        chain[n] == '_' && strspn(chain + n + 1, "0123456789") == strlen(chain + n + 1);
    buf_addf(b, "%.*s", is_numbered ? (int)n : (int)strlen(chain), chain);
}

static void on_entry(void *arg, const struct nft_entry *en)
{
    struct words *w = arg;
    if (en->timeout_s != 0)
        return;
    w->name.len = w->value.len = 0;
    buf_addf(&w->name, "%s ", w->set->name);
    add_data(&w->name, w->set->key_type, en->key, en->key_bytes);
    if (en->chain != NULL)
        add_chain(&w->value, en->chain);
    else if (en->value != NULL)
        add_data(&w->value, w->set->value_type, en->value, en->value_bytes);
    w->on_line(w->arg, buf_str(&w->name), buf_str(&w->value));
}

/* ---------------------------------------------------------------- rules */

static void on_rule(void *arg, const char *chain, uint64_t sum)
{
    struct map *counts = arg;
    struct buf name = {0};
    (void)sum;
    add_chain(&name, chain);
    size_t *n = map_gets(counts, buf_str(&name));
    if (n == NULL) {
        n = xcalloc(1, sizeof(*n));
        map_sets(counts, buf_str(&name), n);
    }
    ++*n;
    buf_done(&name);
}

static int add_rules(struct words *w, struct nft *n, struct err *e)
{
    struct map counts;
    const void *chain;
    size_t *count, len;
    map_init(&counts, 0);
    int rv = nft_read_chains(n, on_rule, &counts, e);
    for (size_t it = 0; (count = map_next(&counts, &it, &chain, &len)) != NULL;) {
        w->name.len = w->value.len = 0;
        buf_addf(&w->name, "chain %.*s", (int)len, (const char *)chain);
        buf_addf(&w->value, "%zu rules", *count);
        w->on_line(w->arg, buf_str(&w->name), buf_str(&w->value));
    }
    map_done(&counts, free);
    return rv;
}

int nft_words(struct nft *n, void (*on_line)(void *arg, const char *name, const char *value),
              void *arg, struct err *e)
{
    struct words w = {.on_line = on_line, .arg = arg};
    CLEANUP(freep) struct nft_set_form *sets = NULL;
    size_t n_sets = 0;
    int rv = add_rules(&w, n, e);
    if (rv == 0)
        rv = nft_read_sets(n, &sets, &n_sets, e);
    for (size_t i = 0; rv == 0 && i < n_sets; i++) {
        w.set = &sets[i];
        if ((sets[i].flags & (NFT_SET_EVAL | NFT_SET_ANONYMOUS)) == 0)
            rv = nft_read_set(n, sets[i].name, on_entry, &w, e);
    }
    buf_done(&w.name);
    buf_done(&w.value);
    return rv == ERR_NOT_FOUND ? 0 : rv;
}
