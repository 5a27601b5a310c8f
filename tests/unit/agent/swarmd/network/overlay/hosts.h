/* hosts.h - two hosts on a wire, and containers on their overlay networks, as network namespaces of
 * one test's own.
 *
 *     containers --(device under test)-- host 0  10.99.0.1 --+
 *                                                            | the wire: a bridge in a third one
 *     containers --(device under test)-- host 1  10.99.0.2 --+
 *
 * The thread is in the wire's namespace but for as long as it speaks for a host or a container. All
 * is gone when the test's process ends. Needs root. */
#ifndef TESTS_UNIT_AGENT_NETWORK_OVERLAY_HOSTS_H
#define TESTS_UNIT_AGENT_NETWORK_OVERLAY_HOSTS_H

#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/overlay/vxlan/device.h"
#include "tests/unit/agent/swarmd/network/lab.h"

#ifndef HOSTS /* a test may want more, behind the same wire */
#define HOSTS 2
#endif

#define VNI      4097
#define UDP_PORT 4789
#define WIRE_MTU 1500
#define WAIT_MS  2000 /* for what comes */

struct host {
    int ns;
    struct ip ip;
    struct rtnl *rtnl;
    struct nft *nft;
};

struct hosts {
    int wire_ns;
    struct host host[HOSTS];
};

struct box { /* a container */
    int ns;
    struct member m;
};

static inline struct ip an_ip(const char *text)
{
    struct ip a;
    ck_assert_msg(ip_parse(text, &a), "%s", text);
    return a;
}

static inline struct cidr a_cidr(const char *text)
{
    struct cidr c = {0};
    ck_assert_msg(text == NULL || cidr_parse(text, &c), "%s", text);
    return c;
}

#define OK(call)                                                                                   \
    do {                                                                                           \
        struct err e = {0};                                                                        \
        ck_assert_msg((call) == 0, "%s", e.msg);                                                   \
    } while (0)

static inline void hosts_plug_in(struct hosts *w, struct rtnl *wire, unsigned bridge, int i)
{
    char name[IFNAMSIZ], address[24];
    struct host *h = &w->host[i];
    struct rtnl_link link;
    snprintf(name, sizeof(name), "wire%d", i);
    snprintf(address, sizeof(address), "10.99.0.%d/24", i + 1);
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    h->ns = open_own_netns();
    h->ip = a_cidr(address).ip;
    OK(rtnl_open(&h->rtnl, &e));
    OK(nft_open_bridge(&h->nft, &e));
    enter(w->wire_ns);
    struct rtnl_veth v = {.name = name,
                          .alias = "to a host",
                          .bridge_index = bridge,
                          .peer_name = "eth0",
                          .netns_fd = h->ns,
                          .peer_mac = (const uint8_t[6]){2, 0, 0, 0, 0, (uint8_t)(i + 1)},
                          .mtu = WIRE_MTU};
    OK(rtnl_veth_new(wire, &v, &e));
    OK(rtnl_link_find(wire, name, &link, &e));
    OK(rtnl_link_up(wire, link.index, &e));
    OK(rtnl_link_find(h->rtnl, "lo", &link, &e));
    OK(rtnl_link_up(h->rtnl, link.index, &e));
    OK(rtnl_link_find(h->rtnl, "eth0", &link, &e));
    OK(rtnl_address_add(h->rtnl, link.index, a_cidr(address), &e));
    OK(rtnl_link_up(h->rtnl, link.index, &e));
    lab_await_port(wire, name);
}

static inline void hosts_start(struct hosts *w)
{
    struct rtnl *wire = NULL;
    struct rtnl_link bridge;
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    w->wire_ns = open_own_netns();
    OK(rtnl_open(&wire, &e));
    OK(rtnl_bridge_new(wire, "wire", (const uint8_t[6]){2, 0, 0, 0, 0, 9}, WIRE_MTU, &e));
    OK(rtnl_link_find(wire, "wire", &bridge, &e));
    OK(rtnl_link_up(wire, bridge.index, &e));
    for (int i = 0; i < HOSTS; i++)
        hosts_plug_in(w, wire, bridge.index, i);
    rtnl_free(wire);
}

static inline void hosts_end(struct hosts *w)
{
    for (int i = 0; i < HOSTS; i++) {
        rtnl_free(w->host[i].rtnl);
        nft_free(w->host[i].nft);
        close(w->host[i].ns);
    }
    close(w->wire_ns);
}

static inline int host_ensure(struct hosts *w, int i, uint32_t vni, struct device *ret,
                              struct err *e)
{
    struct device_spec spec = {.vni = vni, .port = UDP_PORT, .local = w->host[i].ip};
    enter(w->host[i].ns);
    int rv = device_ensure(w->host[i].rtnl, w->host[i].nft, &spec, ret, e);
    enter(w->wire_ns);
    return rv;
}

static inline struct device given_network(struct hosts *w, int i, uint32_t vni)
{
    struct device d;
    OK(host_ensure(w, i, vni, &d, &e));
    return d;
}

static inline struct box a_box(struct hosts *w, uint32_t number, const char *v4, const char *v6)
{
    struct box b = {.m = {.ifname = "eth1", .number = number, .v4 = a_cidr(v4), .v6 = a_cidr(v6)}};
    mac_of_addr(ip_to_v4(b.m.v4.ip), b.m.mac);
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    b.ns = open_own_netns();
    enter(w->wire_ns);
    return b;
}

static inline int box_connect(struct hosts *w, int i, const struct device *d, const struct box *b,
                              struct err *e)
{
    const struct host *h = &w->host[i];
    enter(h->ns);
    int rv = member_connect(h->rtnl, h->nft, d, &b->m, "a-container", b->ns, h->ns, e);
    enter(w->wire_ns);
    return rv;
}

static inline struct box given_box(struct hosts *w, int i, const struct device *d, uint32_t number,
                                   const char *v4, const char *v6)
{
    struct box b = a_box(w, number, v4, v6);
    OK(box_connect(w, i, d, &b, &e));
    return b;
}

static inline struct device_row row_of(const struct box *b, struct ip host)
{
    struct device_row r = {.v4 = b->m.v4.ip, .v6 = b->m.v6.ip, .host = host};
    memcpy(r.mac, b->m.mac, sizeof(r.mac));
    return r;
}

/* Host `i` hears that the container is on the other one. */
static inline void given_row(struct hosts *w, int i, const struct device *d, const struct box *b)
{
    struct device_row row = row_of(b, w->host[1 - i].ip);
    OK(device_rows_set(w->host[i].rtnl, d, &row, 1, &e));
}

/* --- traffic --------------------------------------------------------------------------------- */

static inline int socket_at(struct hosts *w, int ns, int family, int type, int protocol)
{
    enter(ns);
    int fd = socket(family, type | SOCK_CLOEXEC, protocol);
    enter(w->wire_ns);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static inline int udp_at(struct hosts *w, int ns, struct ip ip, uint16_t port)
{
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(ip, port, &sa);
    int fd = socket_at(w, ns, ip.family, SOCK_DGRAM, 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sa, len), 0);
    return fd;
}

/* What `a` sends to `b` arrives, and so does the answer. */
static inline bool reaches(struct hosts *w, int a_ns, struct ip a, int b_ns, struct ip b)
{
    struct sockaddr_storage sa;
    char got[8] = "";
    int server = udp_at(w, b_ns, b, 7), client = udp_at(w, a_ns, a, 0);
    socklen_t len = ip_to_sockaddr(b, 7, &sa);
    bool ok =
        sendto(client, "ping", 4, 0, (struct sockaddr *)&sa, len) == 4 && readable(server, WAIT_MS);
    len = sizeof(sa);
    ok = ok && recvfrom(server, got, 4, 0, (struct sockaddr *)&sa, &len) == 4 &&
         sendto(server, "pong", 4, 0, (struct sockaddr *)&sa, len) == 4 &&
         readable(client, WAIT_MS) && recv(client, got, 4, 0) == 4 && memcmp(got, "pong", 4) == 0;
    close(server);
    close(client);
    return ok;
}

static inline bool boxes_talk(struct hosts *w, const struct box *a, const struct box *b)
{
    return reaches(w, a->ns, a->m.v4.ip, b->ns, b->m.v4.ip);
}

static inline bool boxes_talk_ipv6(struct hosts *w, const struct box *a, const struct box *b)
{
    return reaches(w, a->ns, a->m.v6.ip, b->ns, b->m.v6.ip);
}

#endif
