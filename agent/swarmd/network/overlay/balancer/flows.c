/* flows.c - see flows.h. */
#include "agent/swarmd/network/overlay/balancer/flows.h"

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "agent/swarmd/network/netlink/conntrack.h"
#include "agent/swarmd/network/netlink/sockdiag.h"
#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/nftables/nft_read.h"
#include "agent/swarmd/network/nftables/nft_rule.h"
#include "agent/swarmd/network/nftables/nft_set.h"
#include "agent/swarmd/network/overlay/balancer/vip_table.h"
#include "common/mem.h"

#define TAILS (1U << RULE_TAIL_BITS)

struct flows {
    struct nft *nft;
    struct conntrack *conntrack;
    struct sockdiag *sockdiag;
    bool lost_tails; /* what is noted is not all: read the list in any case */
};

/* A bit for each tail. */
struct tails {
    uint8_t bits[TAILS / 8];
};

int flows_open(struct flows **ret, struct nft *nft, struct err *e)
{
    struct flows *f = xcalloc(1, sizeof(*f));
    f->nft = nft;
    int rv = conntrack_open(&f->conntrack, e);
    if (rv == 0)
        rv = sockdiag_open(&f->sockdiag, e);
    if (rv < 0) {
        flows_free(f);
        return rv;
    }
    *ret = f;
    return 0;
}

void flows_free(struct flows *f)
{
    if (f == NULL)
        return;
    conntrack_free(f->conntrack);
    sockdiag_free(f->sockdiag);
    free(f);
}

void flows_lost_tails(struct flows *f)
{
    f->lost_tails = true;
}

/* As the rules cut it off (rule_note_tail()). */
static uint32_t tail_of(struct ip ip)
{
    size_t end = ip.family == AF_INET ? 4 : 16;
    return ((uint32_t)ip.b[end - 2] << 8 | ip.b[end - 1]) & (TAILS - 1);
}

static void note(struct tails *t, uint32_t tail)
{
    t->bits[tail / 8] = (uint8_t)(t->bits[tail / 8] | 1U << tail % 8);
}

static bool is_noted(const struct tails *t, uint32_t tail)
{
    return (t->bits[tail / 8] >> tail % 8 & 1) != 0;
}

static void on_noted(void *arg, const struct nft_entry *en)
{
    uint32_t tail = 0;
    if (en->key_bytes == sizeof(tail))
        memcpy(&tail, en->key, sizeof(tail));
    note(arg, ntohl(tail) & (TAILS - 1));
}

static bool concerns_us(struct flows *f, const struct ip *gone, size_t n)
{
    struct tails noted = {0};
    if (f->lost_tails || nft_read_set(f->nft, VIP_TAILS, on_noted, &noted, NULL) < 0)
        return true;
    for (size_t i = 0; i < n; i++)
        if (is_noted(&noted, tail_of(gone[i])))
            return true;
    return false;
}

struct search {
    struct sockdiag *sockdiag;
    const struct ip *gone;
    size_t n;
    enum conntrack_scope scope;
    struct tails of_gone; /* most flows are told apart by this */
    struct tails others;  /* of all flows that stay */
};

static bool is_gone(const struct search *s, struct ip ip)
{
    if (!is_noted(&s->of_gone, tail_of(ip)))
        return false;
    for (size_t i = 0; i < s->n; i++)
        if (ip_equal(s->gone[i], ip))
            return true;
    return false;
}

static bool on_flow(void *arg, const struct conntrack_flow *f)
{
    struct search *s = arg;
    /* the one who answers us, or the one who came to us */
    const struct conntrack_way *socket = NULL;
    if (is_gone(s, f->back.from))
        socket = &f->there;
    else if (s->scope == CONNTRACK_ALL && is_gone(s, f->there.from))
        socket = &f->back;
    if (socket == NULL || !conntrack_is_in_scope(f, s->scope)) {
        note(&s->others, tail_of(f->back.from));
        note(&s->others, tail_of(f->there.from));
        return false;
    }
    if (f->proto != IPPROTO_TCP)
        return true;
    if (f->tcp_state == TCP_CONNTRACK_TIME_WAIT || f->tcp_state == TCP_CONNTRACK_CLOSE)
        return false; /* over */
    /* Who is still waiting for the first answer will ask again, and get another task. */
    if (f->tcp_state != TCP_CONNTRACK_SYN_SENT)
        sockdiag_end(s->sockdiag, socket->from, socket->from_port, socket->to, socket->to_port);
    return true;
}

static int clear_tails(struct flows *f)
{
    struct nft_tx *tx = nft_tx_begin(f->nft);
    nft_tx_set_clear(tx, VIP_TAILS);
    return nft_tx_commit(tx, NULL);
}

static int note_tails(struct flows *f, const struct tails *t)
{
    struct nft_tx *tx = nft_tx_begin(f->nft);
    struct nft_entries w;
    nft_entries_add(&w, tx, VIP_TAILS);
    for (uint32_t tail = 0; tail < TAILS; tail++) {
        uint32_t key = htonl(tail);
        if (is_noted(t, tail))
            nft_entries_put(&w, &(struct nft_entry){.key = &key, .key_bytes = sizeof(key)});
    }
    nft_entries_end(&w);
    return nft_tx_commit(tx, NULL);
}

int flows_end(struct flows *f, const struct ip *gone, size_t n, enum conntrack_scope scope,
              struct err *e)
{
    if (!concerns_us(f, gone, n))
        return 0;
    struct search s = {.sockdiag = f->sockdiag, .gone = gone, .n = n, .scope = scope};
    for (size_t i = 0; i < n; i++)
        note(&s.of_gone, tail_of(gone[i]));
    /* Tails are noted anew, or some day all would be there. First they are cleared: what begins
     * while the list is read is noted by the rules. Where that fails only time is lost. */
    f->lost_tails = clear_tails(f) < 0;
    int rv = conntrack_forget(f->conntrack, AF_UNSPEC, on_flow, &s, e);
    if (rv < 0 || note_tails(f, &s.others) < 0)
        f->lost_tails = true;
    return rv;
}
