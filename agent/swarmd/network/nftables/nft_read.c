/* nft_read.c - see nft_read.h. */
#include "agent/swarmd/network/nftables/nft_read.h"

#include <arpa/inet.h>
#include <endian.h>
#include <errno.h>
#include <libnftnl/common.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <stdio.h>

#include "agent/swarmd/network/netlink/attrs.h"
#include "agent/swarmd/network/netlink/netlink.h"
#include "agent/swarmd/network/nftables/nft_internal.h"
#include "agent/swarmd/network/nftables/nft_set.h"
#include "common/mem.h"

/* linux/netfilter/nfnetlink.h's struct nfgenmsg, before the attributes */
#define HEADER_BYTES 4

union question {
    struct nlmsghdr nlh;
    uint8_t b[256];
};

static struct nlmsghdr *begin(struct nft *n, union question *q, uint16_t type, uint16_t flags)
{
    return nftnl_nlmsg_build_hdr((char *)q->b, type, n->family, flags, ++n->seq);
}

static int ask(struct nft *n, union question *q, mnl_cb_t cb, void *arg, const char *what,
               struct err *e)
{
    int error = netlink_ask(n->socket, &q->nlh, cb, arg);
    if (error == EINTR)
        return err_set(e, ERR_CONFLICT, "%s changed while it was read", what);
    if (error == E2BIG) {
        int rv = nft_renew(n, e);
        return rv < 0 ? rv : err_set(e, ERR_LIMIT, "%s is larger than expected", what);
    }
    return error == 0 ? 0
                      : err_errno(e, error, "read %s of table %s %s", what,
                                  nft_family_name(n->family), n->table);
}

static int on_generation(const struct nlmsghdr *nlh, void *arg)
{
    struct attrs t = attrs_of(nlh, HEADER_BYTES);
    uint32_t id;
    if (attrs_u32(&t, NFTA_GEN_ID, &id))
        *(uint32_t *)arg = ntohl(id);
    return MNL_CB_OK;
}

int nft_read_generation(struct nft *n, uint32_t *ret, struct err *e)
{
    union question q;
    begin(n, &q, NFT_MSG_GETGEN, NLM_F_ACK);
    return ask(n, &q, on_generation, ret, "the generation", e);
}

static int count_one(size_t *count)
{
    if (++*count <= NFT_READ_MAX)
        return MNL_CB_OK;
    errno = E2BIG;
    return MNL_CB_ERROR;
}

struct tables {
    struct nft_table_name *v;
    size_t n;
};

static int on_table(const struct nlmsghdr *nlh, void *arg)
{
    struct tables *all = arg;
    struct attrs t = attrs_of(nlh, HEADER_BYTES);
    const struct nlattr *name = attrs_get(&t, NFTA_TABLE_NAME, MNL_TYPE_NUL_STRING);
    uint32_t flags = 0;
    if (name == NULL)
        return MNL_CB_OK;
    (void)attrs_u32(&t, NFTA_TABLE_FLAGS, &flags);
    all->v = xreallocarray(all->v, all->n + 1, sizeof(*all->v));
    struct nft_table_name *table = &all->v[all->n];
    table->family = *(const uint8_t *)mnl_nlmsg_get_payload(nlh);
    table->is_dormant = (ntohl(flags) & NFT_TABLE_F_DORMANT) != 0;
    snprintf(table->name, sizeof(table->name), "%s", mnl_attr_get_str(name));
    return count_one(&all->n);
}

int nft_read_tables(struct nft *n, struct nft_table_name **ret, size_t *ret_n, struct err *e)
{
    union question q;
    struct tables all = {0};
    nftnl_nlmsg_build_hdr((char *)q.b, NFT_MSG_GETTABLE, NFPROTO_UNSPEC, NLM_F_DUMP, ++n->seq);
    int rv = ask(n, &q, on_table, &all, "the ruleset", e);
    if (rv < 0) {
        free(all.v);
        return rv;
    }
    *ret = all.v;
    *ret_n = all.n;
    return 0;
}

static int on_any_rule(const struct nlmsghdr *nlh, void *arg)
{
    (void)nlh;
    return count_one(arg);
}

int nft_read_rules(struct nft *n, size_t *ret, struct err *e)
{
    union question q;
    size_t count = 0;
    mnl_attr_put_strz(begin(n, &q, NFT_MSG_GETRULE, NLM_F_DUMP), NFTA_RULE_TABLE, n->table);
    int rv = ask(n, &q, on_any_rule, &count, "the rules", e);
    if (rv == 0)
        *ret = count;
    return rv;
}

struct chains {
    void (*on_rule)(void *arg, const char *chain, uint64_t sum);
    void *arg;
    size_t count;
};

static uint64_t sum_of_rule(const struct nlattr *userdata)
{
    struct nft_mark m = {0};
    if (userdata != NULL && mnl_attr_get_payload_len(userdata) == sizeof(m))
        memcpy(&m, mnl_attr_get_payload(userdata), sizeof(m));
    return m.type == NFT_MARK ? m.sum : 0;
}

static int on_rule_of_chain(const struct nlmsghdr *nlh, void *arg)
{
    struct chains *c = arg;
    struct attrs t = attrs_of(nlh, HEADER_BYTES);
    const struct nlattr *chain = attrs_get(&t, NFTA_RULE_CHAIN, MNL_TYPE_NUL_STRING);
    if (chain != NULL)
        c->on_rule(c->arg, mnl_attr_get_str(chain), sum_of_rule(t.by_type[NFTA_RULE_USERDATA]));
    return count_one(&c->count);
}

int nft_read_chains(struct nft *n, void (*on_rule)(void *arg, const char *chain, uint64_t sum),
                    void *arg, struct err *e)
{
    union question q;
    struct chains c = {.on_rule = on_rule, .arg = arg};
    mnl_attr_put_strz(begin(n, &q, NFT_MSG_GETRULE, NLM_F_DUMP), NFTA_RULE_TABLE, n->table);
    return ask(n, &q, on_rule_of_chain, &c, "the rules", e);
}

struct counters {
    uint64_t packets;
    size_t count;
};

static int add_if_counter(const struct nlattr *expression, void *arg)
{
    struct counters *c = arg;
    struct attrs t = attrs_of_nest(expression);
    const struct nlattr *name = attrs_get(&t, NFTA_EXPR_NAME, MNL_TYPE_NUL_STRING);
    if (name == NULL || strcmp(mnl_attr_get_str(name), "counter") != 0)
        return MNL_CB_OK;
    struct attrs data = attrs_of_nest(t.by_type[NFTA_EXPR_DATA]);
    const struct nlattr *packets = attrs_get(&data, NFTA_COUNTER_PACKETS, MNL_TYPE_U64);
    if (packets != NULL)
        c->packets += be64toh(mnl_attr_get_u64(packets));
    return MNL_CB_OK;
}

static int on_counted_rule(const struct nlmsghdr *nlh, void *arg)
{
    struct counters *c = arg;
    struct attrs t = attrs_of(nlh, HEADER_BYTES);
    if (t.by_type[NFTA_RULE_EXPRESSIONS] != NULL)
        (void)mnl_attr_parse_nested(t.by_type[NFTA_RULE_EXPRESSIONS], add_if_counter, c);
    return count_one(&c->count);
}

int nft_read_counter(struct nft *n, const char *chain, uint64_t *ret, struct err *e)
{
    union question q;
    struct counters c = {0};
    struct nlmsghdr *nlh = begin(n, &q, NFT_MSG_GETRULE, NLM_F_DUMP);
    mnl_attr_put_strz(nlh, NFTA_RULE_TABLE, n->table);
    mnl_attr_put_strz(nlh, NFTA_RULE_CHAIN, chain);
    int rv = ask(n, &q, on_counted_rule, &c, "the counters", e);
    if (rv == 0)
        *ret = c.packets;
    return rv;
}

struct forms {
    struct nft_set_form *v;
    size_t n;
};

static int on_set(const struct nlmsghdr *nlh, void *arg)
{
    struct forms *f = arg;
    struct nft_set_form form = {0};
    struct attrs t = attrs_of(nlh, HEADER_BYTES);
    const struct nlattr *name = attrs_get(&t, NFTA_SET_NAME, MNL_TYPE_NUL_STRING);
    (void)attrs_u32(&t, NFTA_SET_KEY_TYPE, &form.key_type);
    (void)attrs_u32(&t, NFTA_SET_DATA_TYPE, &form.value_type);
    (void)attrs_u32(&t, NFTA_SET_FLAGS, &form.flags);
    if (name == NULL)
        return MNL_CB_OK;
    snprintf(form.name, sizeof(form.name), "%s", mnl_attr_get_str(name));
    form.key_type = ntohl(form.key_type);
    form.value_type = ntohl(form.value_type);
    form.flags = ntohl(form.flags);
    f->v = xreallocarray(f->v, f->n + 1, sizeof(*f->v));
    f->v[f->n] = form;
    return count_one(&f->n);
}

int nft_read_sets(struct nft *n, struct nft_set_form **ret, size_t *ret_n, struct err *e)
{
    union question q;
    struct forms f = {0};
    mnl_attr_put_strz(begin(n, &q, NFT_MSG_GETSET, NLM_F_DUMP), NFTA_SET_TABLE, n->table);
    int rv = ask(n, &q, on_set, &f, "the sets", e);
    if (rv < 0) {
        free(f.v);
        return rv;
    }
    *ret = f.v;
    *ret_n = f.n;
    return 0;
}

struct reader {
    void (*on_entry)(void *arg, const struct nft_entry *en);
    void *arg;
    size_t count;
};

static void read_value(const struct nlattr *nest, const void **ret, uint32_t *ret_bytes)
{
    struct attrs t = attrs_of_nest(nest);
    const struct nlattr *value = t.by_type[NFTA_DATA_VALUE];
    if (value != NULL) {
        *ret = mnl_attr_get_payload(value);
        *ret_bytes = mnl_attr_get_payload_len(value);
    }
}

static int read_entry(const struct nlattr *nest, void *arg)
{
    struct reader *r = arg;
    struct nft_entry en = {0};
    struct attrs t = attrs_of_nest(nest);
    read_value(t.by_type[NFTA_SET_ELEM_KEY], &en.key, &en.key_bytes);
    uint32_t end_bytes;
    read_value(t.by_type[NFTA_SET_ELEM_KEY_END], &en.key_end, &end_bytes);
    read_value(t.by_type[NFTA_SET_ELEM_DATA], &en.value, &en.value_bytes);
    struct attrs data = attrs_of_nest(t.by_type[NFTA_SET_ELEM_DATA]);
    struct attrs verdict = attrs_of_nest(data.by_type[NFTA_DATA_VERDICT]);
    const struct nlattr *chain = attrs_get(&verdict, NFTA_VERDICT_CHAIN, MNL_TYPE_NUL_STRING);
    if (chain != NULL)
        en.chain = mnl_attr_get_str(chain);
    const struct nlattr *timeout = attrs_get(&t, NFTA_SET_ELEM_TIMEOUT, MNL_TYPE_U64);
    if (timeout != NULL)
        en.timeout_s = (uint32_t)(be64toh(mnl_attr_get_u64(timeout)) / 1000);
    if (en.key != NULL)
        r->on_entry(r->arg, &en);
    return count_one(&r->count);
}

static int on_entries(const struct nlmsghdr *nlh, void *arg)
{
    struct attrs t = attrs_of(nlh, HEADER_BYTES);
    const struct nlattr *list = t.by_type[NFTA_SET_ELEM_LIST_ELEMENTS];
    return list == NULL ? MNL_CB_OK : mnl_attr_parse_nested(list, read_entry, arg);
}

void nft_message_entries(const struct nlmsghdr *nlh,
                         void (*on_entry)(void *arg, const struct nft_entry *en), void *arg)
{
    struct reader r = {.on_entry = on_entry, .arg = arg};
    (void)on_entries(nlh, &r);
}

int nft_read_set(struct nft *n, const char *set,
                 void (*on_entry)(void *arg, const struct nft_entry *en), void *arg, struct err *e)
{
    union question q;
    struct reader r = {.on_entry = on_entry, .arg = arg};
    struct nlmsghdr *nlh = begin(n, &q, NFT_MSG_GETSETELEM, NLM_F_DUMP);
    mnl_attr_put_strz(nlh, NFTA_SET_ELEM_LIST_TABLE, n->table);
    mnl_attr_put_strz(nlh, NFTA_SET_ELEM_LIST_SET, set);
    return ask(n, &q, on_entries, &r, set, e);
}
