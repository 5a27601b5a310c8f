/* guard_test.c - tests agent/swarmd/network/overlay/vxlan/guard.c: a container sends frames that no
 * honest one would, and somebody listens to what arrives. Needs root. */
#include "tests/unit/agent/swarmd/network/overlay/hosts.h"

#include <linux/if_packet.h>
#include <linux/ip.h>
#include <linux/udp.h>
#include <net/ethernet.h>
#include <netinet/icmp6.h>
#include <netinet/ip6.h>
#include <sys/ioctl.h>

#include "agent/swarmd/network/overlay/dataplane/fabric.h"
#include "agent/swarmd/network/overlay/vxlan/ifname.h"
#include "tests/lib/unit.h"

/* --- frames ---------------------------------------------------------------------------------- */

/* Every frame ends with a word of ours and its number, by which a listener knows it. */
#define TAIL  "swarm-test"
#define LAST  255
#define BYTES 256

struct frame {
    uint8_t b[BYTES];
    size_t n;
};

static void add(struct frame *f, const void *p, size_t n)
{
    ck_assert_uint_le(f->n + n, BYTES);
    memcpy(f->b + f->n, p, n);
    f->n += n;
}

static void add16(struct frame *f, uint16_t v)
{
    add(f, &(uint16_t){htons(v)}, sizeof(v));
}

static void add_tail(struct frame *f, uint8_t number)
{
    add(f, TAIL, sizeof(TAIL));
    add(f, &number, 1);
}

static struct frame ethernet(const uint8_t to[6], const uint8_t from[6], uint16_t type)
{
    struct frame f = {.n = 0};
    add(&f, to, 6);
    add(&f, from, 6);
    add16(&f, type);
    return f;
}

static uint16_t checksum(const void *p, size_t n)
{
    const uint8_t *b = p;
    uint32_t sum = 0;
    for (size_t i = 0; i + 1 < n; i += 2)
        sum += (uint32_t)b[i] << 8 | b[i + 1];
    sum = (sum & 0xffff) + (sum >> 16);
    return (uint16_t) ~(sum + (sum >> 16));
}

/* UDP over either family, with `payload` behind. */
static void add_udp(struct frame *f, struct ip from, struct ip to, uint16_t from_port,
                    uint16_t to_port, const void *payload, size_t n)
{
    uint16_t len = (uint16_t)(sizeof(struct udphdr) + n);
    if (from.family == AF_INET) {
        struct iphdr h = {.version = 4, .ihl = 5, .ttl = 64, .protocol = IPPROTO_UDP};
        h.tot_len = htons((uint16_t)(sizeof(h) + len));
        memcpy(&h.saddr, from.b, 4);
        memcpy(&h.daddr, to.b, 4);
        h.check = htons(checksum(&h, sizeof(h)));
        add(f, &h, sizeof(h));
    } else {
        struct ip6_hdr h = {.ip6_flow = htonl(6U << 28), .ip6_nxt = IPPROTO_UDP, .ip6_hlim = 64};
        h.ip6_plen = htons(len);
        memcpy(&h.ip6_src, from.b, 16);
        memcpy(&h.ip6_dst, to.b, 16);
        add(f, &h, sizeof(h));
    }
    add16(f, from_port);
    add16(f, to_port);
    add16(f, len);
    add16(f, 0);
    add(f, payload, n);
}

static struct frame udp(const uint8_t to_mac[6], const uint8_t from_mac[6], struct ip to,
                        struct ip from, uint16_t from_port, uint8_t number)
{
    struct frame f = ethernet(to_mac, from_mac, from.family == AF_INET ? ETH_P_IP : ETH_P_IPV6);
    struct frame payload = {.n = 0};
    add_tail(&payload, number);
    add_udp(&f, from, to, from_port, 7, payload.b, payload.n);
    return f;
}

/* "`ip` is at `mac`" */
static struct frame arp(const uint8_t to[6], const uint8_t from[6], struct ip ip,
                        const uint8_t mac[6], uint8_t number)
{
    struct frame f = ethernet(to, from, ETH_P_ARP);
    add16(&f, 1);
    add16(&f, ETH_P_IP);
    add(&f, (const uint8_t[2]){6, 4}, 2);
    add16(&f, 2);
    add(&f, mac, 6);
    add(&f, ip.b, 4);
    add(&f, to, 6);
    add(&f, (const uint8_t[4]){10, 0, 1, 6}, 4);
    add_tail(&f, number);
    return f;
}

static struct frame icmpv6(const uint8_t to_mac[6], const uint8_t from_mac[6], struct ip to,
                           struct ip from, uint8_t type, struct ip target, uint8_t number)
{
    struct frame f = ethernet(to_mac, from_mac, ETH_P_IPV6);
    struct ip6_hdr h = {.ip6_flow = htonl(6U << 28), .ip6_nxt = IPPROTO_ICMPV6, .ip6_hlim = 255};
    h.ip6_plen = htons(24 + sizeof(TAIL) + 1);
    memcpy(&h.ip6_src, from.b, 16);
    memcpy(&h.ip6_dst, to.b, 16);
    add(&f, &h, sizeof(h));
    add(&f, (const uint8_t[8]){type}, 8);
    add(&f, target.b, 16);
    add_tail(&f, number);
    return f;
}

/* --- speaking and listening ------------------------------------------------------------------ */

static int raw_at(struct hosts *w, int ns, const char *ifname)
{
    int fd = socket_at(w, ns, AF_PACKET, SOCK_RAW, htons(ETH_P_ALL));
    struct ifreq r = {.ifr_flags = 0};
    strncpy(r.ifr_name, ifname, IFNAMSIZ - 1);
    ck_assert_int_eq(ioctl(fd, SIOCGIFINDEX, &r), 0);
    struct sockaddr_ll sa = {
        .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL), .sll_ifindex = r.ifr_ifindex};
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    return fd;
}

static void say(int fd, struct frame f)
{
    ck_assert_int_eq(send(fd, f.b, f.n, 0), (ssize_t)f.n);
}

/* The numbers of all frames that came, up to LAST: "1 5 9 ". */
static struct ip_text heard(int fd)
{
    struct ip_text said = {""};
    size_t len = 0;
    for (uint8_t number = 0; number != LAST;) {
        struct sockaddr_ll from;
        socklen_t from_len = sizeof(from);
        uint8_t b[BYTES];
        ck_assert_msg(readable(fd, WAIT_MS), "the last frame did not come; before it: %s", said.s);
        ssize_t n = recvfrom(fd, b, sizeof(b), 0, (struct sockaddr *)&from, &from_len);
        const uint8_t *tail = b + n - sizeof(TAIL) - 1;
        if (from.sll_pkttype == PACKET_OUTGOING || n < 14 + (ssize_t)sizeof(TAIL) ||
            memcmp(tail, TAIL, sizeof(TAIL)) != 0)
            continue;
        number = tail[sizeof(TAIL)];
        if (number != LAST)
            len += (size_t)snprintf(said.s + len, sizeof(said.s) - len, "%u ", number);
    }
    return said;
}

/* --- stories --------------------------------------------------------------------------------- */

static const uint8_t nobody[6] = {2, 0x42, 9, 9, 9, 9};
static const uint8_t all[6] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
/* Bridges do not pass these on, but to their own host. */
static const uint8_t lldp[6] = {0x01, 0x80, 0xc2, 0, 0, 0x0e},
                     eapol[6] = {0x01, 0x80, 0xc2, 0, 0, 3};

START_TEST(a_container_speaks_in_its_own_name_only)
{
    struct hosts w;
    hosts_start(&w);
    struct device d = given_network(&w, 0, VNI), far = given_network(&w, 1, VNI);
    struct box liar = given_box(&w, 0, &d, 5, "10.0.1.5/24", "fd00:1::5/64");
    struct box near = given_box(&w, 0, &d, 6, "10.0.1.6/24", "fd00:1::6/64");
    struct box other = given_box(&w, 1, &far, 7, "10.0.1.7/24", "fd00:1::7/64");
    given_row(&w, 0, &d, &other);
    const struct box *victims[] = {&near, &other};
    int mouth = raw_at(&w, liar.ns, "eth1");
    const uint8_t *mine = liar.m.mac;
    struct ip me = liar.m.v4.ip, me6 = liar.m.v6.ip;
    struct ip him = an_ip("10.0.1.9"), him6 = an_ip("fd00:1::9");

    for (size_t i = 0; i < ARRAY_SIZE(victims); i++) {
        const uint8_t *to = victims[i]->m.mac;
        struct ip v4 = victims[i]->m.v4.ip, v6 = victims[i]->m.v6.ip;
        int ear = raw_at(&w, victims[i]->ns, "eth1");
        say(mouth, udp(to, mine, v4, me, 1000, 1));
        say(mouth, udp(to, nobody, v4, me, 1000, 2)); /* another's MAC */
        say(mouth, udp(to, mine, v4, him, 1000, 3));  /* another's address */
        say(mouth, udp(to, mine, v4, me, 67, 4));     /* a DHCP server's answer */
        say(mouth, udp(to, mine, v6, me6, 1000, 11));
        say(mouth, udp(to, mine, v6, him6, 1000, 12));
        say(mouth, udp(to, mine, v6, me6, 547, 13));
        say(mouth, udp(all, mine, v4, me, 1000, 14)); /* a flood */
        struct frame strange = ethernet(to, mine, 0x88b5);
        add_tail(&strange, 15);
        say(mouth, strange);
        say(mouth, udp(to, mine, v4, me, 1000, LAST));
        ck_assert_str_eq(heard(ear).s, "1 11 ");
        close(ear);
    }
    hosts_end(&w);
}
END_TEST

START_TEST(a_container_takes_nobodys_place)
{
    struct hosts w;
    hosts_start(&w);
    struct device d = given_network(&w, 0, VNI);
    struct box liar = given_box(&w, 0, &d, 5, "10.0.1.5/24", "fd00:1::5/64");
    struct box near = given_box(&w, 0, &d, 6, "10.0.1.6/24", "fd00:1::6/64");
    int mouth = raw_at(&w, liar.ns, "eth1"), ear = raw_at(&w, near.ns, "eth1");
    const uint8_t *to = near.m.mac, *mine = liar.m.mac;
    struct ip me = liar.m.v4.ip, me6 = liar.m.v6.ip, v6 = near.m.v6.ip;
    struct ip him = an_ip("10.0.1.9"), him6 = an_ip("fd00:1::9");
    say(mouth, arp(to, mine, me, mine, 1));
    say(mouth, arp(to, mine, him, mine, 2));
    say(mouth, arp(to, mine, me, nobody, 3));
    say(mouth, arp(to, nobody, me, mine, 4));
    say(mouth, icmpv6(to, mine, v6, me6, ND_NEIGHBOR_ADVERT, me6, 5));
    say(mouth, icmpv6(to, mine, v6, me6, ND_NEIGHBOR_ADVERT, him6, 6));
    say(mouth, icmpv6(to, mine, v6, me6, ND_ROUTER_ADVERT, me6, 7));
    say(mouth, icmpv6(to, mine, v6, me6, ND_REDIRECT, me6, 8));
    say(mouth, icmpv6(to, mine, v6, him6, ND_NEIGHBOR_SOLICIT, v6, 9));
    say(mouth, udp(to, mine, near.m.v4.ip, me, 1000, LAST));
    ck_assert_str_eq(heard(ear).s, "1 5 ");
    hosts_end(&w);
}
END_TEST

/* What came first to a server on the host. */
static uint8_t first_number(int server)
{
    uint8_t b[BYTES];
    ck_assert(readable(server, WAIT_MS));
    ssize_t n = recv(server, b, sizeof(b), 0);
    ck_assert_int_eq(n, sizeof(TAIL) + 1);
    return b[n - 1];
}

START_TEST(the_host_hears_nothing_of_the_overlay)
{
    struct hosts w;
    hosts_start(&w);
    struct device d = given_network(&w, 0, VNI);
    struct box a = given_box(&w, 0, &d, 5, "10.0.1.5/24", "fd00:1::5/64");
    const uint8_t bridge[6] = {2, 0x73, 'b', 0, 0x10, 1};
    const uint8_t *const ways[] = {bridge, all, lldp, eapol};
    int mouth = raw_at(&w, a.ns, "eth1");
    int server = udp_at(&w, w.host[0].ns, an_ip("0.0.0.0"), 7);
    for (uint8_t i = 0; i < ARRAY_SIZE(ways); i++)
        say(mouth, udp(ways[i], a.m.mac, w.host[0].ip, a.m.v4.ip, 1000, i + 1));

    int neighbour = raw_at(&w, w.host[1].ns, "eth0"); /* which may */
    say(neighbour, udp((const uint8_t[6]){2, 0, 0, 0, 0, 1}, (const uint8_t[6]){2, 0, 0, 0, 0, 2},
                       w.host[0].ip, w.host[1].ip, 1000, LAST));
    ck_assert_uint_eq(first_number(server), LAST);
    hosts_end(&w);
}
END_TEST

/* A VXLAN packet with this frame inside. */
static struct frame in_vxlan(const uint8_t to_mac[6], const uint8_t from_mac[6], struct ip to,
                             struct ip from, struct frame inner)
{
    struct frame f = ethernet(to_mac, from_mac, ETH_P_IP), in = {.n = 0};
    add(&in, (const uint8_t[8]){8, 0, 0, 0, 0, VNI >> 8, VNI & 0xff, 0}, 8);
    add(&in, inner.b, inner.n);
    add_udp(&f, from, to, 1000, UDP_PORT, in.b, in.n);
    return f;
}

static struct frame tunnelled(const uint8_t to_mac[6], const uint8_t from_mac[6], struct ip to,
                              struct ip from, const struct box *victim, uint8_t number)
{
    return in_vxlan(to_mac, from_mac, to, from,
                    udp(victim->m.mac, nobody, victim->m.v4.ip, an_ip("10.0.1.9"), 1000, number));
}

/* What the other host sends to ours by VXLAN. */
static void say_from_afar(const struct hosts *w, int mouth, struct frame inner)
{
    const uint8_t to[6] = {2, 0, 0, 0, 0, 1}, from[6] = {2, 0, 0, 0, 0, 2};
    say(mouth, in_vxlan(to, from, w->host[0].ip, w->host[1].ip, inner));
}

/* The same frame in `n` VLAN tags of VLAN 0, which whoever receives it takes off. */
static struct frame tagged(struct frame in, int n)
{
    struct frame f = {.n = 0};
    add(&f, in.b, 12);
    for (; n > 0; n--) {
        add16(&f, ETH_P_8021Q);
        add16(&f, 0);
    }
    add(&f, in.b + 12, in.n - 12);
    return f;
}

static const uint8_t mac[6] = {2, 0x42, 172, 30, 0, 1}, hers[6] = {2, 0x42, 172, 30, 0, 5};

/* A container with the usual way out: a port of swarm0 (agent/swarmd/network/bridge/bridge.c). */
static struct box given_liar(struct hosts *w)
{
    struct rtnl_link bridge, link;
    struct host *h = &w->host[0];
    struct box liar = a_box(w, 1, "172.30.0.5/16", NULL);
    struct rtnl_veth v = {.name = "swv-ac1e0005",
                          .alias = "container",
                          .peer_name = "eth0",
                          .netns_fd = liar.ns,
                          .peer_mac = hers,
                          .mtu = WIRE_MTU};
    OK(rtnl_bridge_new(h->rtnl, "swarm0", mac, WIRE_MTU, &e));
    OK(rtnl_link_find(h->rtnl, "swarm0", &bridge, &e));
    v.bridge_index = bridge.index;
    OK(rtnl_veth_new(h->rtnl, &v, &e));
    OK(rtnl_link_find(h->rtnl, "swv-ac1e0005", &link, &e));
    OK(rtnl_link_up(h->rtnl, link.index, &e));
    OK(rtnl_address_add(h->rtnl, bridge.index, a_cidr("172.30.0.1/16"), &e));
    OK(rtnl_link_up(h->rtnl, bridge.index, &e));
    enter(liar.ns);
    lab_up_link("eth0", "172.30.0.5");
    enter(w->wire_ns);
    ck_assert(reaches(w, liar.ns, liar.m.v4.ip, h->ns, an_ip("172.30.0.1")));
    return liar;
}

START_TEST(a_container_cannot_get_into_a_network_by_vxlan)
{
    struct hosts w;
    hosts_start(&w);
    struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI);
    struct box victim = given_box(&w, 0, &d, 5, "10.0.1.5/24", NULL);
    struct box liar = given_liar(&w);
    int ear = raw_at(&w, victim.ns, "eth1"), mouth = raw_at(&w, liar.ns, "eth0");
    const uint8_t *const ways[] = {mac, all, lldp, eapol};
    for (uint8_t i = 0; i < ARRAY_SIZE(ways); i++) {
        uint8_t number = (uint8_t)(2 * i + 1);
        say(mouth, tunnelled(ways[i], hers, h->ip, liar.m.v4.ip, &victim, number));
        say(mouth,
            tunnelled(ways[i], hers, an_ip("172.30.0.1"), liar.m.v4.ip, &victim, number + 1));
    }
    for (uint8_t i = 1; i <= 3; i++)
        say(mouth, tagged(tunnelled(mac, hers, h->ip, liar.m.v4.ip, &victim, 10 + i), i));
    int neighbour = raw_at(&w, w.host[1].ns, "eth0"); /* which may */
    say(neighbour,
        tunnelled((const uint8_t[6]){2, 0, 0, 0, 0, 1}, (const uint8_t[6]){2, 0, 0, 0, 0, 2}, h->ip,
                  w.host[1].ip, &victim, LAST));
    ck_assert_str_eq(heard(ear).s, "");
    hosts_end(&w);
}
END_TEST

/* Other hosts may have some, and believe what comes from this one. */
START_TEST(a_container_sends_no_vxlan_where_no_network_is_yet)
{
    struct hosts w;
    struct fabric *f = NULL;
    const struct overlay_options opt = {.state_dir = "/tmp", .bridge = "swarm0"};
    const struct ip gateway = an_ip("172.30.0.1");
    hosts_start(&w);
    struct box liar = given_liar(&w);
    int vxlan = udp_at(&w, w.host[0].ns, gateway, UDP_PORT);
    int other = udp_at(&w, w.host[0].ns, gateway, 7), mouth = raw_at(&w, liar.ns, "eth0");
    enter(w.host[0].ns);
    OK(fabric_open(&f, &opt, &e));
    enter(w.wire_ns);
    say(mouth, tunnelled(mac, hers, gateway, liar.m.v4.ip, &liar, 1));
    say(mouth, udp(mac, hers, gateway, liar.m.v4.ip, 1000, LAST));
    ck_assert_uint_eq(first_number(other), LAST);
    ck_assert(!readable(vxlan, 0));
    fabric_free(f);
    hosts_end(&w);
}
END_TEST

START_TEST(another_host_does_not_say_who_is_where)
{
    struct hosts w;
    hosts_start(&w);
    struct device d = given_network(&w, 0, VNI);
    struct box a = given_box(&w, 0, &d, 5, "10.0.1.5/24", "fd00:1::5/64");
    struct ip him = an_ip("10.0.1.6"), him6 = an_ip("fd00:1::6"), v6 = a.m.v6.ip;
    int ear = raw_at(&w, a.ns, "eth1"), mouth = raw_at(&w, w.host[1].ns, "eth0");
    const uint8_t *to = a.m.mac;
    say_from_afar(&w, mouth, arp(to, nobody, him, nobody, 1));
    for (uint8_t i = 1; i <= 3; i++)
        say_from_afar(&w, mouth, tagged(arp(to, nobody, him, nobody, 1 + i), i));
    for (uint8_t type = ND_ROUTER_SOLICIT; type <= ND_REDIRECT; type++)
        say_from_afar(&w, mouth, icmpv6(to, nobody, v6, him6, type, him6, type));
    say_from_afar(&w, mouth, icmpv6(to, nobody, v6, him6, ICMP6_ECHO_REQUEST, him6, 10));
    say_from_afar(&w, mouth, udp(to, nobody, a.m.v4.ip, him, 1000, LAST));
    ck_assert_str_eq(heard(ear).s, "10 ");
    hosts_end(&w);
}
END_TEST

/* Where a host leads clients to tasks it asks for their MACs itself. */
START_TEST(another_host_does_not_say_to_this_one_who_is_where)
{
    struct hosts w;
    struct device d;
    hosts_start(&w);
    struct host *h = &w.host[0];
    const struct device_home home = {.v4 = a_cidr("10.0.1.2/24"), .mac = {6, 0x42, 10, 0, 1, 2}};
    const struct device_spec spec = {.vni = VNI, .port = UDP_PORT, .local = h->ip, .home = &home};
    enter(h->ns);
    OK(device_ensure(h->rtnl, h->nft, &spec, &d, &e));
    enter(w.wire_ns);
    int ear = raw_at(&w, h->ns, ifname_bridge(VNI).s), mouth = raw_at(&w, w.host[1].ns, "eth0");
    const uint8_t device[6] = {2, 0x73, 'x', 0, VNI >> 8, VNI & 0xff};
    say_from_afar(&w, mouth, arp(home.mac, nobody, an_ip("10.0.1.6"), nobody, 1));
    say_from_afar(&w, mouth, arp(device, nobody, an_ip("10.0.1.6"), nobody, 2));
    say_from_afar(&w, mouth, arp(all, nobody, an_ip("10.0.1.6"), nobody, 3));
    say_from_afar(&w, mouth, udp(home.mac, nobody, home.v4.ip, an_ip("10.0.1.6"), 1000, LAST));
    ck_assert_str_eq(heard(ear).s, "");
    hosts_end(&w);
}
END_TEST

/* systemctl restart nftables: the whole ruleset goes. */
START_TEST(the_guard_comes_back)
{
    struct hosts w;
    hosts_start(&w);
    struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI);
    struct box liar = given_box(&w, 0, &d, 5, "10.0.1.5/24", NULL);
    struct box near = given_box(&w, 0, &d, 6, "10.0.1.6/24", NULL);
    struct nft_tx *tx = nft_tx_begin(h->nft);
    nft_tx_drop_table(tx);
    OK(nft_tx_commit(tx, &e));

    d = given_network(&w, 0, VNI);
    OK(box_connect(&w, 0, &d, &liar, &e));
    OK(box_connect(&w, 0, &d, &near, &e));
    int mouth = raw_at(&w, liar.ns, "eth1"), ear = raw_at(&w, near.ns, "eth1");
    say(mouth, udp(near.m.mac, nobody, near.m.v4.ip, liar.m.v4.ip, 1000, 1));
    say(mouth, udp(near.m.mac, liar.m.mac, near.m.v4.ip, liar.m.v4.ip, 1000, LAST));
    ck_assert_str_eq(heard(ear).s, "");
    hosts_end(&w);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/vxlan/guard", a_container_speaks_in_its_own_name_only,
          a_container_takes_nobodys_place, the_host_hears_nothing_of_the_overlay,
          a_container_cannot_get_into_a_network_by_vxlan,
          a_container_sends_no_vxlan_where_no_network_is_yet,
          another_host_does_not_say_who_is_where,
          another_host_does_not_say_to_this_one_who_is_where, the_guard_comes_back)
