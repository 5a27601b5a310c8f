/* wireguard.c - see wireguard.h. The kernel's linux/wireguard.h describes the messages. */
#include "agent/swarmd/network/netlink/wireguard.h"

#include <errno.h>
#include <linux/genetlink.h>
#include <linux/wireguard.h>
#include <string.h>

#include "agent/swarmd/network/netlink/attrs.h"
#include "agent/swarmd/network/netlink/netlink.h"
#include "agent/swarmd/network/netlink/rtnl_message.h"
#include "common/mem.h"

#define KEEPALIVE_S   15 /* keeps the mapping of a NAT, which may end after 30 s */
#define MESSAGE_BYTES 512

struct conversation {
    struct mnl_socket *socket;
    uint16_t family; /* of generic netlink */
    uint32_t seq;
    const char *ifname;
    struct wireguard_peer *present; /* the kernel's peers */
    size_t n_present;
    _Alignas(struct nlmsghdr) uint8_t out[MESSAGE_BYTES];
};

static void conversation_done(struct conversation *c)
{
    if (c->socket != NULL)
        mnl_socket_close(c->socket);
    free(c->present);
    mem_wipe(c->out, sizeof(c->out)); /* it has held the private key */
}

static struct nlmsghdr *begin(struct conversation *c, uint8_t command, uint16_t flags)
{
    struct nlmsghdr *nlh = mnl_nlmsg_put_header(c->out);
    nlh->nlmsg_type = c->family;
    nlh->nlmsg_flags = NLM_F_REQUEST | flags;
    nlh->nlmsg_seq = ++c->seq;
    struct genlmsghdr *header = mnl_nlmsg_put_extra_header(nlh, sizeof(*header));
    header->cmd = command;
    header->version = WG_GENL_VERSION;
    if (c->family != GENL_ID_CTRL)
        mnl_attr_put_strz(nlh, WGDEVICE_A_IFNAME, c->ifname);
    return nlh;
}

static int on_family(const struct nlmsghdr *nlh, void *arg)
{
    struct conversation *c = arg;
    const struct attrs t = attrs_of(nlh, sizeof(struct genlmsghdr));
    const struct nlattr *id = attrs_get(&t, CTRL_ATTR_FAMILY_ID, MNL_TYPE_U16);
    if (id != NULL)
        c->family = mnl_attr_get_u16(id);
    return MNL_CB_OK;
}

static int conversation_open(struct conversation *c, struct err *e)
{
    int rv = netlink_open(&c->socket, NETLINK_GENERIC, "generic netlink", e);
    if (rv < 0)
        return rv;
    c->family = GENL_ID_CTRL;
    struct nlmsghdr *nlh = begin(c, CTRL_CMD_GETFAMILY, NLM_F_ACK);
    mnl_attr_put_strz(nlh, CTRL_ATTR_FAMILY_NAME, WG_GENL_NAME);
    int error = netlink_ask(c->socket, nlh, on_family, c);
    return error == 0 ? 0 : err_errno(e, error, "find WireGuard in the kernel");
}

bool wireguard_is_supported(void)
{
    CLEANUP(conversation_done) struct conversation c = {0};
    return conversation_open(&c, NULL) == 0;
}

static int on_peer(const struct nlattr *nest, void *arg)
{
    struct conversation *c = arg;
    const struct attrs peer = attrs_of_nest(nest);
    const struct attrs allowed = attrs_of_nest(peer.by_type[WGPEER_A_ALLOWEDIPS]);
    const struct attrs entry = attrs_of_nest(allowed.by_type[0]); /* entries have no type */
    const struct nlattr *key = peer.by_type[WGPEER_A_PUBLIC_KEY];
    if (key == NULL || mnl_attr_get_payload_len(key) != WIREGUARD_KEY_BYTES)
        return MNL_CB_OK;
    /* A peer that does not fit into one message is continued in the next. */
    if (c->n_present == 0 || memcmp(c->present[c->n_present - 1].public_key,
                                    mnl_attr_get_payload(key), WIREGUARD_KEY_BYTES) != 0)
        c->present = xreallocarray(c->present, ++c->n_present, sizeof(*c->present));
    struct wireguard_peer *p = &c->present[c->n_present - 1];
    memcpy(p->public_key, mnl_attr_get_payload(key), WIREGUARD_KEY_BYTES);
    p->address = rtnl_ip_of(entry.by_type[WGALLOWEDIP_A_IPADDR]);
    return MNL_CB_OK;
}

static int on_device(const struct nlmsghdr *nlh, void *arg)
{
    const struct attrs t = attrs_of(nlh, sizeof(struct genlmsghdr));
    if (t.by_type[WGDEVICE_A_PEERS] != NULL)
        (void)mnl_attr_parse_nested(t.by_type[WGDEVICE_A_PEERS], on_peer, arg);
    return MNL_CB_OK;
}

static bool is_among(const struct wireguard_peer *p, const struct wireguard_peer *all, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (memcmp(p->public_key, all[i].public_key, WIREGUARD_KEY_BYTES) == 0 &&
            ip_equal(p->address, all[i].address))
            return true;
    return false;
}

static void put_peer_settings(struct nlmsghdr *nlh, struct ip address, uint16_t port)
{
    struct sockaddr_storage endpoint;
    mnl_attr_put(nlh, WGPEER_A_ENDPOINT, ip_to_sockaddr(address, port, &endpoint), &endpoint);
    mnl_attr_put_u16(nlh, WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL, KEEPALIVE_S);
    struct nlattr *list = mnl_attr_nest_start(nlh, WGPEER_A_ALLOWEDIPS);
    struct nlattr *entry = mnl_attr_nest_start(nlh, 0);
    mnl_attr_put_u16(nlh, WGALLOWEDIP_A_FAMILY, address.family);
    rtnl_put_ip(nlh, WGALLOWEDIP_A_IPADDR, address);
    mnl_attr_put_u8(nlh, WGALLOWEDIP_A_CIDR_MASK, address.family == AF_INET ? 32 : 128);
    mnl_attr_nest_end(nlh, entry);
    mnl_attr_nest_end(nlh, list);
}

/* `flags` are WGPEER_F_... Returns 0 or an errno. */
static int set_peer(struct conversation *c, const struct wireguard_peer *p, uint16_t port,
                    uint32_t flags)
{
    struct nlmsghdr *nlh = begin(c, WG_CMD_SET_DEVICE, NLM_F_ACK);
    struct nlattr *list = mnl_attr_nest_start(nlh, WGDEVICE_A_PEERS);
    struct nlattr *entry = mnl_attr_nest_start(nlh, 0);
    mnl_attr_put(nlh, WGPEER_A_PUBLIC_KEY, WIREGUARD_KEY_BYTES, p->public_key);
    mnl_attr_put_u32(nlh, WGPEER_A_FLAGS, flags);
    if (flags != WGPEER_F_REMOVE_ME)
        put_peer_settings(nlh, p->address, port);
    mnl_attr_nest_end(nlh, entry);
    mnl_attr_nest_end(nlh, list);
    return netlink_ask(c->socket, nlh, NULL, NULL);
}

int wireguard_configure(const char *ifname, const struct wireguard_config *config, struct err *e)
{
    CLEANUP(conversation_done) struct conversation c = {.ifname = ifname};
    int rv = conversation_open(&c, e);
    if (rv < 0)
        return rv;
    struct nlmsghdr *nlh = begin(&c, WG_CMD_SET_DEVICE, NLM_F_ACK); /* the same values: no effect */
    mnl_attr_put(nlh, WGDEVICE_A_PRIVATE_KEY, WIREGUARD_KEY_BYTES, config->private_key);
    mnl_attr_put_u16(nlh, WGDEVICE_A_LISTEN_PORT, config->port);
    int error = netlink_ask(c.socket, nlh, NULL, NULL);
    if (error == 0)
        error = netlink_ask(c.socket, begin(&c, WG_CMD_GET_DEVICE, NLM_F_DUMP), on_device, &c);
    for (size_t i = 0; error == 0 && i < c.n_present; i++)
        if (!is_among(&c.present[i], config->peers, config->n_peers))
            error = set_peer(&c, &c.present[i], 0, WGPEER_F_REMOVE_ME);
    for (size_t i = 0; error == 0 && i < config->n_peers; i++)
        if (!is_among(&config->peers[i], c.present, c.n_present))
            error = set_peer(&c, &config->peers[i], config->port, WGPEER_F_REPLACE_ALLOWEDIPS);
    return error == 0 ? 0 : err_errno(e, error, "set the keys and peers of %s", ifname);
}
