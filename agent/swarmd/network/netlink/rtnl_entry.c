/* rtnl_entry.c - see rtnl_entry.h. */
#include "agent/swarmd/network/netlink/rtnl_entry.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "agent/swarmd/network/netlink/attrs.h"
#include "agent/swarmd/network/netlink/rtnl_message.h"
#include "common/mem.h"

/* So many requests travel in one packet. If all fail, their answers still fit into the socket's
 * buffer (208 KiB by default; an answer weighs 768 bytes), and none is lost. */
#define BATCH_MAX     200
#define MESSAGE_BYTES 96 /* at most: header, ndmsg, MAC, IPv6 address, owner */

int rtnl_entry_compare(const void *a, const void *b)
{
    const struct rtnl_entry *x = a, *y = b;
    if (x->kind != y->kind)
        return (int)x->kind - (int)y->kind;
    return x->kind == RTNL_ENTRY_NEIGHBOUR ? ip_compare(x->ip, y->ip)
                                           : memcmp(x->mac, y->mac, sizeof(x->mac));
}

/* --- reading --------------------------------------------------------------------------------- */

static bool read_mac(const struct attrs *t, uint8_t ret[6])
{
    const struct nlattr *a = t->by_type[NDA_LLADDR];
    if (a == NULL || mnl_attr_get_payload_len(a) != 6)
        return false;
    memcpy(ret, mnl_attr_get_payload(a), 6);
    return true;
}

/* The table of the device itself and its part of the bridge's table come mixed; the latter names
 * the bridge. Addresses of our own interfaces are among them as permanent ones. */
static int on_forwarding(const struct nlmsghdr *nlh, void *arg)
{
    const struct ndmsg *ndm = mnl_nlmsg_get_payload(nlh);
    struct attrs t = attrs_of(nlh, sizeof(*ndm));
    struct rtnl_entry x = {.kind =
                               t.by_type[NDA_MASTER] != NULL ? RTNL_ENTRY_PORT : RTNL_ENTRY_HOST};
    bool fixed = (ndm->ndm_state & NUD_NOARP) != 0 ||
                 (x.kind == RTNL_ENTRY_HOST && (ndm->ndm_state & NUD_PERMANENT) != 0);
    if (!fixed || !read_mac(&t, x.mac))
        return MNL_CB_OK;
    if (x.kind == RTNL_ENTRY_HOST)
        x.ip = rtnl_ip_of(t.by_type[NDA_DST]);
    *(struct rtnl_entry *)rtnl_gather_add(arg) = x;
    return MNL_CB_OK;
}

static int on_neighbour(const struct nlmsghdr *nlh, void *arg)
{
    const struct ndmsg *ndm = mnl_nlmsg_get_payload(nlh);
    struct attrs t = attrs_of(nlh, sizeof(*ndm));
    const struct nlattr *owner = attrs_get(&t, NDA_PROTOCOL, MNL_TYPE_U8);
    struct rtnl_entry x = {.kind = RTNL_ENTRY_NEIGHBOUR,
                           .owner = owner != NULL ? mnl_attr_get_u8(owner) : 0,
                           .ip = rtnl_ip_of(t.by_type[NDA_DST])};
    if ((ndm->ndm_state & NUD_PERMANENT) != 0 && read_mac(&t, x.mac))
        *(struct rtnl_entry *)rtnl_gather_add(arg) = x;
    return MNL_CB_OK;
}

static int dump_forwarding(struct rtnl *r, unsigned index, struct rtnl_gather *g, struct err *e)
{
    /* Here the kernel takes an ifinfomsg, and tells it from an ndmsg by its length. */
    struct nlmsghdr *nlh = rtnl_begin_link(r, RTM_GETNEIGH, NLM_F_DUMP, index);
    ((struct ifinfomsg *)mnl_nlmsg_get_payload(nlh))->ifi_family = AF_BRIDGE;
    return rtnl_dump(r, nlh, on_forwarding, g, e);
}

static int dump_neighbours(struct rtnl *r, unsigned index, uint8_t family, struct rtnl_gather *g,
                           struct err *e)
{
    struct nlmsghdr *nlh = rtnl_begin(r, RTM_GETNEIGH, NLM_F_DUMP);
    struct ndmsg *ndm = mnl_nlmsg_put_extra_header(nlh, sizeof(*ndm));
    ndm->ndm_family = family;
    mnl_attr_put_u32(nlh, NDA_IFINDEX, index);
    return rtnl_dump(r, nlh, on_neighbour, g, e);
}

int rtnl_entries(struct rtnl *r, unsigned index, struct rtnl_entry **ret, size_t *ret_n,
                 struct err *e)
{
    struct rtnl_gather g = {.item_size = sizeof(struct rtnl_entry)};
    int rv = dump_forwarding(r, index, &g, e);
    if (rv == 0)
        rv = dump_neighbours(r, index, AF_INET, &g, e);
    if (rv == 0)
        rv = dump_neighbours(r, index, AF_INET6, &g, e);
    if (rv < 0) {
        free(g.items);
        return err_wrap(e, "list forwarding entries and neighbours of interface %u", index);
    }
    *ret = (struct rtnl_entry *)g.items;
    *ret_n = g.len;
    return 0;
}

int rtnl_neighbour_owner(struct rtnl *r, unsigned index, struct ip ip, uint8_t *ret, struct err *e)
{
    struct rtnl_gather g = {.item_size = sizeof(struct rtnl_entry)};
    struct nlmsghdr *nlh = rtnl_begin(r, RTM_GETNEIGH, NLM_F_ACK);
    struct ndmsg *ndm = mnl_nlmsg_put_extra_header(nlh, sizeof(*ndm));
    ndm->ndm_family = ip.family;
    ndm->ndm_ifindex = (int)index;
    rtnl_put_ip(nlh, NDA_DST, ip);
    int error = rtnl_talk(r, nlh, on_neighbour, &g);
    CLEANUP(freep) struct rtnl_entry *found = (struct rtnl_entry *)g.items;
    if (error != 0 && error != ENOENT && error != ENODEV)
        return err_errno(e, error, "find neighbour %s", ip_text(ip).s);
    *ret = g.len > 0 ? found->owner : 0;
    return 0;
}

/* --- writing --------------------------------------------------------------------------------- */

static size_t put_message(struct rtnl *r, size_t at, uint16_t type, uint16_t flags, unsigned index,
                          const struct rtnl_entry *x)
{
    struct nlmsghdr *nlh = mnl_nlmsg_put_header(r->out.b + at);
    nlh->nlmsg_type = type;
    nlh->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
    nlh->nlmsg_seq = ++r->seq;
    struct ndmsg *ndm = mnl_nlmsg_put_extra_header(nlh, sizeof(*ndm));
    ndm->ndm_ifindex = (int)index;
    if (x->kind == RTNL_ENTRY_NEIGHBOUR) {
        ndm->ndm_family = x->ip.family;
        ndm->ndm_state = NUD_PERMANENT;
        mnl_attr_put_u8(nlh, NDA_PROTOCOL, x->owner);
    } else {
        ndm->ndm_family = AF_BRIDGE;
        ndm->ndm_state = NUD_NOARP | NUD_REACHABLE; /* "static", as ip-link(8) calls it */
        ndm->ndm_flags = x->kind == RTNL_ENTRY_PORT ? NTF_MASTER : NTF_SELF;
    }
    mnl_attr_put(nlh, NDA_LLADDR, sizeof(x->mac), x->mac);
    /* A MAC is deleted whatever the host: without one named. */
    if (x->kind == RTNL_ENTRY_NEIGHBOUR || (x->kind == RTNL_ENTRY_HOST && type == RTM_NEWNEIGH))
        rtnl_put_ip(nlh, NDA_DST, x->ip);
    return at + (size_t)MNL_ALIGN((int)nlh->nlmsg_len);
}

/* Reads the answers to the last `n` requests, which are all there when the packet has been sent:
 * ret_errors[i] is 0 or the kernel's errno. */
static int read_errors(struct rtnl *r, size_t n, int ret_errors[])
{
    uint32_t first = r->seq - (uint32_t)n + 1;
    bool done = false;
    while (!done) {
        ssize_t got = recv(mnl_socket_get_fd(r->socket), r->in.b, sizeof(r->in), MSG_DONTWAIT);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return errno == EAGAIN ? EPROTO : errno;
        int len = (int)got;
        for (struct nlmsghdr *nlh = &r->in.align; mnl_nlmsg_ok(nlh, len);
             nlh = mnl_nlmsg_next(nlh, &len)) {
            uint32_t which = nlh->nlmsg_seq - first;
            if (nlh->nlmsg_type != NLMSG_ERROR || which >= n)
                continue;
            ret_errors[which] = -((struct nlmsgerr *)mnl_nlmsg_get_payload(nlh))->error;
            done = which == n - 1;
        }
    }
    return 0;
}

/* One packet with up to BATCH_MAX requests. */
static int send_batch(struct rtnl *r, uint16_t type, uint16_t flags, unsigned index,
                      const struct rtnl_entry *entries, size_t n, int ret_errors[])
{
    _Static_assert(BATCH_MAX * MESSAGE_BYTES <= sizeof(r->out), "a batch fits");
    size_t len = 0;
    memset(ret_errors, 0, n * sizeof(*ret_errors));
    for (size_t i = 0; i < n; i++) /* errors are answered anyway; of success the last speaks */
        len = put_message(r, len, type, i == n - 1 ? flags | NLM_F_ACK : flags, index, &entries[i]);
    return mnl_socket_sendto(r->socket, r->out.b, len) < 0 ? errno : read_errors(r, n, ret_errors);
}

static int tell(struct err *e, int error, const char *verb, const struct rtnl_entry *x)
{
    static const char *const nouns[] = {[RTNL_ENTRY_PORT] = "bridge entry",
                                        [RTNL_ENTRY_HOST] = "VXLAN entry",
                                        [RTNL_ENTRY_NEIGHBOUR] = "neighbour"};
    const uint8_t *m = x->mac;
    return err_errno(e, error, "%s %s %02x:%02x:%02x:%02x:%02x:%02x %s", verb, nouns[x->kind], m[0],
                     m[1], m[2], m[3], m[4], m[5], ip_text(x->ip).s);
}

int rtnl_entries_put(struct rtnl *r, unsigned index, const struct rtnl_entry *entries, size_t n,
                     struct err *e)
{
    int rv = 0, errors[BATCH_MAX];
    for (size_t at = 0; at < n; at += BATCH_MAX) {
        size_t now = n - at < BATCH_MAX ? n - at : BATCH_MAX;
        int error = send_batch(r, RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE, index, entries + at,
                               now, errors);
        if (error != 0)
            return err_errno(e, error, "write entries of interface %u", index);
        for (size_t i = 0; rv == 0 && i < now; i++)
            if (errors[i] != 0)
                rv = tell(e, errors[i], "write", &entries[at + i]);
    }
    return rv;
}

int rtnl_entries_del(struct rtnl *r, unsigned index, const struct rtnl_entry *entries, size_t n,
                     bool *ret_missing, struct err *e)
{
    int rv = 0, errors[BATCH_MAX];
    for (size_t at = 0; at < n; at += BATCH_MAX) {
        size_t now = n - at < BATCH_MAX ? n - at : BATCH_MAX;
        int error = send_batch(r, RTM_DELNEIGH, 0, index, entries + at, now, errors);
        if (error != 0)
            return err_errno(e, error, "delete entries of interface %u", index);
        for (size_t i = 0; i < now; i++) {
            bool missing = errors[i] == ENOENT || errors[i] == ENODEV;
            if (ret_missing != NULL)
                ret_missing[at + i] = missing;
            if (rv == 0 && errors[i] != 0 && !missing)
                rv = tell(e, errors[i], "delete", &entries[at + i]);
        }
    }
    return rv;
}
