/* xfrm.c - see xfrm.h. */
#include "agent/swarmd/network/netlink/xfrm.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/xfrm.h>
#include <stdbool.h>
#include <time.h>

#include "agent/swarmd/network/netlink/attrs.h"
#include "agent/swarmd/network/netlink/netlink.h"
#include "common/mem.h"

/* By this we know our policies; other software's come behind, for it gives higher numbers. */
#define PRIORITY 0x5357

#define CIPHER    "rfc4106(gcm(aes))"
#define ICV_BITS  128
#define WINDOW    1024 /* packets that may overtake each other */
#define WORD_BITS 32

#define DUMP_TRIES 20 /* the table may change while it is read */

struct xfrm {
    struct mnl_socket *socket;
    uint32_t seq;
    union {
        uint64_t align; /* XFRM's structs have such */
        uint8_t b[2048];
    } out;
};

static struct nlmsghdr *begin(struct xfrm *x, uint16_t type, uint16_t flags)
{
    struct nlmsghdr *nlh = mnl_nlmsg_put_header(x->out.b);
    nlh->nlmsg_type = type;
    nlh->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
    nlh->nlmsg_seq = ++x->seq;
    return nlh;
}

static xfrm_address_t address_of(struct ip ip)
{
    xfrm_address_t a = {0};
    memcpy(&a, ip.b, ip.family == AF_INET ? 4 : 16);
    return a;
}

static struct ip ip_of(const xfrm_address_t *a, uint16_t family)
{
    struct ip ip = {.family = (uint8_t)family};
    memcpy(ip.b, a, family == AF_INET ? 4 : 16);
    return ip;
}

/* ---------------------------------------------------------------- can this kernel do it? */

static int probe(struct xfrm *x, struct err *e)
{
    const struct xfrm_state s = {
        .from = ip_from_v4(INADDR_LOOPBACK), .to = ip_from_v4(INADDR_LOOPBACK), .spi = PRIORITY};
    const uint8_t key[XFRM_KEY_BYTES] = {0};
    int rv = xfrm_add(x, PRIORITY, &s, key, e);
    return rv < 0 && rv != ERR_EXISTS ? rv : xfrm_del(x, &s, e);
}

int xfrm_open(struct xfrm **ret, struct err *e)
{
    struct err why;
    struct xfrm *x = xcalloc(1, sizeof(*x));
    x->seq = (uint32_t)time(NULL);
    int rv = netlink_open(&x->socket, NETLINK_XFRM, "the kernel's IPsec", &why);
    if (rv == 0)
        rv = probe(x, &why);
    if (rv == 0) {
        *ret = x;
        return 0;
    }
    xfrm_free(x);
    return err_because(e, ERR_UNIMPLEMENTED, why.reason,
                       "this host's kernel has no ESP with AES-GCM (modules esp4, gcm; %s)",
                       why.msg);
}

void xfrm_free(struct xfrm *x)
{
    if (x == NULL)
        return;
    if (x->socket != NULL)
        mnl_socket_close(x->socket);
    free(x);
}

/* ---------------------------------------------------------------- policies */

struct policy {
    struct xfrm_selector selector;
    uint8_t dir;
    uint32_t id;
};

struct policies {
    struct policy *v;
    size_t n;
};

static int on_policy(const struct nlmsghdr *nlh, void *arg)
{
    struct policies *l = arg;
    struct xfrm_userpolicy_info p;
    if (nlh->nlmsg_type != XFRM_MSG_NEWPOLICY || mnl_nlmsg_get_payload_len(nlh) < sizeof(p))
        return MNL_CB_OK;
    memcpy(&p, mnl_nlmsg_get_payload(nlh), sizeof(p)); /* it may lie at any multiple of 4 */
    struct attrs attrs = attrs_of(nlh, sizeof(p));
    const struct nlattr *a = attrs.by_type[XFRMA_TMPL];
    if (p.priority != PRIORITY || p.sel.proto != IPPROTO_UDP || a == NULL ||
        mnl_attr_get_payload_len(a) < sizeof(struct xfrm_user_tmpl))
        return MNL_CB_OK;
    const struct xfrm_user_tmpl *t = mnl_attr_get_payload(a);
    l->v = xreallocarray(l->v, l->n + 1, sizeof(*l->v));
    l->v[l->n++] = (struct policy){p.sel, p.dir, t->reqid};
    return MNL_CB_OK;
}

/* All of ours; the array is the caller's to free, also after a failure. */
static int read_policies(struct xfrm *x, struct policies *l, struct err *e)
{
    int error = EINTR;
    for (int tries = 0; error == EINTR && tries < DUMP_TRIES; tries++) {
        l->n = 0;
        error = netlink_ask(x->socket, begin(x, XFRM_MSG_GETPOLICY, NLM_F_DUMP), on_policy, l);
    }
    return error == 0 ? 0 : err_errno(e, error, "read the kernel's IPsec policies");
}

static struct xfrm_selector selector_of(uint8_t family, uint16_t udp_port)
{
    return (struct xfrm_selector){
        .dport = htons(udp_port), .dport_mask = UINT16_MAX, .family = family, .proto = IPPROTO_UDP};
}

static int put_policy(struct xfrm *x, uint8_t family, uint16_t udp_port, uint8_t dir, uint32_t id,
                      struct err *e)
{
    const uint32_t any = UINT32_MAX;
    struct xfrm_user_tmpl t = {.id = {.proto = IPPROTO_ESP},
                               .family = family,
                               .reqid = id,
                               .mode = XFRM_MODE_TRANSPORT,
                               .aalgos = any,
                               .ealgos = any,
                               .calgos = any};
    struct nlmsghdr *nlh = begin(x, XFRM_MSG_UPDPOLICY, NLM_F_ACK);
    struct xfrm_userpolicy_info *p = mnl_nlmsg_put_extra_header(nlh, sizeof(*p));
    p->sel = selector_of(family, udp_port);
    p->lft = (struct xfrm_lifetime_cfg){.soft_byte_limit = XFRM_INF,
                                        .hard_byte_limit = XFRM_INF,
                                        .soft_packet_limit = XFRM_INF,
                                        .hard_packet_limit = XFRM_INF};
    p->priority = PRIORITY;
    p->dir = dir;
    p->action = XFRM_POLICY_ALLOW;
    mnl_attr_put(nlh, XFRMA_TMPL, sizeof(t), &t);
    int error = netlink_ask(x->socket, nlh, NULL, NULL);
    return error == 0 ? 0 : err_errno(e, error, "require ESP for UDP port %u", udp_port);
}

int xfrm_require(struct xfrm *x, uint8_t family, uint16_t udp_port, uint32_t id, struct err *e)
{
    static const uint8_t dirs[] = {XFRM_POLICY_OUT, XFRM_POLICY_IN};
    struct policies have = {0};
    int rv = read_policies(x, &have, e);
    for (size_t d = 0; rv == 0 && d < ARRAY_SIZE(dirs); d++) {
        bool is_there = false;
        for (size_t i = 0; i < have.n; i++)
            is_there |= have.v[i].dir == dirs[d] && have.v[i].id == id &&
                        have.v[i].selector.family == family &&
                        have.v[i].selector.dport == htons(udp_port);
        if (!is_there)
            rv = put_policy(x, family, udp_port, dirs[d], id, e);
    }
    free(have.v);
    return rv;
}

int xfrm_find(struct xfrm *x, uint32_t *ret_id, struct err *e)
{
    struct policies have = {0};
    int rv = read_policies(x, &have, e);
    *ret_id = rv == 0 && have.n > 0 ? have.v[0].id : 0;
    free(have.v);
    return rv;
}

int xfrm_release(struct xfrm *x, struct err *e)
{
    struct policies have = {0};
    int rv = read_policies(x, &have, e);
    for (size_t i = 0; rv == 0 && i < have.n; i++) {
        struct nlmsghdr *nlh = begin(x, XFRM_MSG_DELPOLICY, NLM_F_ACK);
        struct xfrm_userpolicy_id *p = mnl_nlmsg_put_extra_header(nlh, sizeof(*p));
        p->sel = have.v[i].selector;
        p->dir = have.v[i].dir;
        int error = netlink_ask(x->socket, nlh, NULL, NULL);
        if (error != 0 && error != ENOENT)
            rv = err_errno(e, error, "delete an IPsec policy");
    }
    free(have.v);
    return rv;
}

/* ---------------------------------------------------------------- states */

static void put_cipher(struct nlmsghdr *nlh, const uint8_t key[XFRM_KEY_BYTES])
{
    union {
        struct xfrm_algo_aead a;
        uint8_t b[sizeof(struct xfrm_algo_aead) + XFRM_KEY_BYTES];
    } cipher = {
        .a = {.alg_name = CIPHER, .alg_key_len = XFRM_KEY_BYTES * 8, .alg_icv_len = ICV_BITS}};
    memcpy(cipher.b + sizeof(cipher.a), key, XFRM_KEY_BYTES);
    mnl_attr_put(nlh, XFRMA_ALG_AEAD, sizeof(cipher.b), &cipher);
    mem_wipe(&cipher, sizeof(cipher));
}

/* Packets are numbered with 64 bits: 32 would be used up within an hour on a fast network, and a
 * number must never come again under the same key. */
static void put_window(struct nlmsghdr *nlh)
{
    union {
        struct xfrm_replay_state_esn w;
        uint8_t b[sizeof(struct xfrm_replay_state_esn) + WINDOW / 8];
    } window = {.w = {.bmp_len = WINDOW / WORD_BITS, .replay_window = WINDOW}};
    mnl_attr_put(nlh, XFRMA_REPLAY_ESN_VAL, sizeof(window.b), &window);
}

int xfrm_add(struct xfrm *x, uint32_t id, const struct xfrm_state *s,
             const uint8_t key[XFRM_KEY_BYTES], struct err *e)
{
    struct nlmsghdr *nlh = begin(x, XFRM_MSG_NEWSA, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL);
    struct xfrm_usersa_info *sa = mnl_nlmsg_put_extra_header(nlh, sizeof(*sa));
    sa->id = (struct xfrm_id){address_of(s->to), htonl(s->spi), IPPROTO_ESP};
    sa->saddr = address_of(s->from);
    sa->lft = (struct xfrm_lifetime_cfg){.soft_byte_limit = XFRM_INF,
                                         .hard_byte_limit = XFRM_INF,
                                         .soft_packet_limit = XFRM_INF,
                                         .hard_packet_limit = XFRM_INF};
    sa->seq = s->tag;
    sa->reqid = id;
    sa->family = s->to.family;
    sa->mode = XFRM_MODE_TRANSPORT;
    sa->flags = XFRM_STATE_ESN;
    put_cipher(nlh, key);
    put_window(nlh);
    int error = netlink_ask(x->socket, nlh, NULL, NULL);
    mem_wipe(&x->out, sizeof(x->out));
    return error == 0
               ? 0
               : err_errno(e, error, "ESP from %s to %s", ip_text(s->from).s, ip_text(s->to).s);
}

int xfrm_del(struct xfrm *x, const struct xfrm_state *s, struct err *e)
{
    struct nlmsghdr *nlh = begin(x, XFRM_MSG_DELSA, NLM_F_ACK);
    struct xfrm_usersa_id *sa = mnl_nlmsg_put_extra_header(nlh, sizeof(*sa));
    sa->daddr = address_of(s->to);
    sa->spi = htonl(s->spi);
    sa->family = s->to.family;
    sa->proto = IPPROTO_ESP;
    int error = netlink_ask(x->socket, nlh, NULL, NULL);
    return error == 0 || error == ESRCH ? 0
                                        : err_errno(e, error, "remove ESP from %s to %s",
                                                    ip_text(s->from).s, ip_text(s->to).s);
}

struct states {
    uint32_t id;
    struct xfrm_state *v;
    size_t n, cap;
};

static int on_state(const struct nlmsghdr *nlh, void *arg)
{
    struct states *l = arg;
    struct xfrm_usersa_info sa;
    if (nlh->nlmsg_type != XFRM_MSG_NEWSA || mnl_nlmsg_get_payload_len(nlh) < sizeof(sa))
        return MNL_CB_OK;
    memcpy(&sa, mnl_nlmsg_get_payload(nlh), sizeof(sa));
    if (sa.reqid != l->id || sa.id.proto != IPPROTO_ESP || sa.id.spi == 0) /* the kernel waits */
        return MNL_CB_OK;
    l->v = xgrow(l->v, l->n, &l->cap, sizeof(*l->v));
    l->v[l->n++] = (struct xfrm_state){.from = ip_of(&sa.saddr, sa.family),
                                       .to = ip_of(&sa.id.daddr, sa.family),
                                       .spi = ntohl(sa.id.spi),
                                       .tag = sa.seq};
    return MNL_CB_OK;
}

int xfrm_list(struct xfrm *x, uint32_t id, struct xfrm_state **ret, size_t *ret_n, struct err *e)
{
    struct states l = {.id = id};
    int error = EINTR;
    for (int tries = 0; error == EINTR && tries < DUMP_TRIES; tries++) {
        l.n = 0;
        error = netlink_ask(x->socket, begin(x, XFRM_MSG_GETSA, NLM_F_DUMP), on_state, &l);
    }
    if (error != 0) {
        free(l.v);
        return err_errno(e, error, "read the kernel's IPsec states");
    }
    *ret = l.v;
    *ret_n = l.n;
    return 0;
}
