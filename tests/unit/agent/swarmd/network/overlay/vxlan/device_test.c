/* device_test.c - tests agent/swarmd/network/overlay/vxlan/device.c by traffic between two hosts.
 * Needs root. */
#include "tests/unit/agent/swarmd/network/overlay/hosts.h"

#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "agent/swarmd/network/nftables/nft_read.h"
#include "tests/lib/unit.h"

/* Containers .5 on host 0 and .6 on host 1, which know of each other. */
struct pair {
    struct device d[2];
    struct box a, b;
};

static struct pair given_pair(struct hosts *w, uint32_t vni)
{
    struct pair p = {.d = {given_network(w, 0, vni), given_network(w, 1, vni)}};
    p.a = given_box(w, 0, &p.d[0], 5, "10.0.1.5/24", NULL);
    p.b = given_box(w, 1, &p.d[1], 6, "10.0.1.6/24", NULL);
    given_row(w, 0, &p.d[0], &p.b);
    given_row(w, 1, &p.d[1], &p.a);
    return p;
}

START_TEST(containers_on_two_hosts_talk)
{
    struct hosts w;
    hosts_start(&w);
    struct pair p = given_pair(&w, VNI);
    ck_assert(boxes_talk(&w, &p.a, &p.b));
    ck_assert(boxes_talk(&w, &p.b, &p.a));
    hosts_end(&w);
}
END_TEST

START_TEST(hosts_may_have_ipv6_between_them)
{
    struct hosts w;
    struct rtnl_link link;
    hosts_start(&w);
    for (int i = 0; i < 2; i++) {
        struct host *h = &w.host[i];
        struct cidr address = a_cidr(i == 0 ? "fd99::1/64" : "fd99::2/64");
        OK(rtnl_link_find(h->rtnl, "eth0", &link, &e));
        OK(rtnl_address_add(h->rtnl, link.index, address, &e));
        h->ip = address.ip;
        lab_await_address(h->rtnl, h->ip);
    }
    struct pair p = given_pair(&w, VNI);
    ck_assert_uint_eq(p.d[0].mtu, WIRE_MTU - VXLAN_BYTES - 20);
    ck_assert(boxes_talk(&w, &p.a, &p.b));
    hosts_end(&w);
}
END_TEST

/* Both have the same addresses: whoever is on the wrong one would hear what is not for him. */
START_TEST(networks_are_apart)
{
    struct hosts w;
    hosts_start(&w);
    struct pair red = given_pair(&w, 4097), blue = given_pair(&w, 4098);
    int deaf[] = {udp_at(&w, blue.a.ns, an_ip("0.0.0.0"), 7),
                  udp_at(&w, blue.b.ns, an_ip("0.0.0.0"), 7)};
    ck_assert(boxes_talk(&w, &red.a, &red.b));
    ck_assert(boxes_talk(&w, &red.b, &red.a));
    ck_assert(!readable(deaf[0], 0) && !readable(deaf[1], 0));
    close(deaf[0]);
    close(deaf[1]);
    deaf[0] = udp_at(&w, red.a.ns, an_ip("0.0.0.0"), 7);
    deaf[1] = udp_at(&w, red.b.ns, an_ip("0.0.0.0"), 7);
    ck_assert(boxes_talk(&w, &blue.a, &blue.b));
    ck_assert(boxes_talk(&w, &blue.b, &blue.a));
    ck_assert(!readable(deaf[0], 0) && !readable(deaf[1], 0));
    hosts_end(&w);
}
END_TEST

/* Sends `n` bytes that no router may cut. */
static int send_whole(struct hosts *w, const struct box *from, const struct box *to, size_t n)
{
    static const char bytes[2000];
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(to->m.v4.ip, 7, &sa);
    int fd = udp_at(w, from->ns, from->m.v4.ip, 0), whole = IP_PMTUDISC_DO;
    ck_assert_int_eq(setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &whole, sizeof(whole)), 0);
    int error = sendto(fd, bytes, n, 0, (struct sockaddr *)&sa, len) < 0 ? errno : 0;
    close(fd);
    return error;
}

START_TEST(a_packet_of_the_mtu_passes_whole_and_none_is_longer)
{
    struct hosts w;
    hosts_start(&w);
    struct pair p = given_pair(&w, VNI);
    int server = udp_at(&w, p.b.ns, p.b.m.v4.ip, 7);
    ck_assert_uint_eq(p.d[0].mtu, WIRE_MTU - VXLAN_BYTES);
    size_t most = p.d[0].mtu - 20 - 8; /* IPv4's header and UDP's */
    ck_assert_int_eq(send_whole(&w, &p.a, &p.b, most), 0);
    ck_assert(readable(server, WAIT_MS));
    ck_assert_int_eq(send_whole(&w, &p.a, &p.b, most + 1), EMSGSIZE);
    hosts_end(&w);
}
END_TEST

/* Each source port is a conntrack entry on both hosts. */
START_TEST(many_flows_share_few_source_ports)
{
    struct hosts w;
    hosts_start(&w);
    struct pair p = given_pair(&w, VNI);
    int tap = socket_at(&w, w.host[1].ns, AF_INET, SOCK_RAW, IPPROTO_UDP);
    bool seen[UINT16_MAX + 1] = {0};
    unsigned ports = 0;
    for (int flow = 0; flow < 300; flow++) {
        struct {
            uint8_t ip_header[20];
            uint16_t source_port;
        } packet;
        ck_assert_int_eq(send_whole(&w, &p.a, &p.b, 1), 0);
        ck_assert(readable(tap, WAIT_MS));
        ck_assert_int_eq(recv(tap, &packet, sizeof(packet), 0), sizeof(packet));
        ck_assert_uint_ge(ntohs(packet.source_port), 50000);
        ck_assert_uint_le(ntohs(packet.source_port), 50063);
        ports += !seen[packet.source_port];
        seen[packet.source_port] = true;
    }
    ck_assert_uint_ge(ports, 32); /* receive queues still share the traffic */
    close(tap);
    hosts_end(&w);
}
END_TEST

static uint32_t offload(int fd, const char *ifname, uint32_t command)
{
    struct ethtool_value v = {.cmd = command};
    struct ifreq r = {.ifr_data = (void *)&v};
    strncpy(r.ifr_name, ifname, IFNAMSIZ - 1);
    ck_assert_int_eq(ioctl(fd, SIOCETHTOOL, &r), 0);
    return v.data;
}

/* Without them a stream is three times slower. */
START_TEST(offloads_stay_on)
{
    struct hosts w;
    hosts_start(&w);
    struct pair p = given_pair(&w, VNI);
    int in = socket_at(&w, p.a.ns, AF_INET, SOCK_DGRAM, 0);
    int out = socket_at(&w, w.host[0].ns, AF_INET, SOCK_DGRAM, 0);
    ck_assert_uint_eq(offload(in, "eth1", ETHTOOL_GTSO), 1);
    ck_assert_uint_eq(offload(in, "eth1", ETHTOOL_GTXCSUM), 1);
    ck_assert_uint_eq(offload(out, "sox001001", ETHTOOL_GTSO), 1);
    ck_assert_uint_eq(offload(out, "sob001001", ETHTOOL_GTSO), 1);
    hosts_end(&w);
}
END_TEST

START_TEST(a_host_that_moves_sends_from_its_new_address)
{
    struct hosts w;
    struct rtnl_link link;
    hosts_start(&w);
    struct pair p = given_pair(&w, VNI);
    struct host *mover = &w.host[1];
    OK(rtnl_link_find(mover->rtnl, "eth0", &link, &e));
    OK(rtnl_address_add(mover->rtnl, link.index, a_cidr("10.99.0.22/24"), &e));
    mover->ip = an_ip("10.99.0.22");

    struct device d = given_network(&w, 1, VNI);
    given_row(&w, 0, &p.d[0], &p.b);

    ck_assert(!d.emptied);
    ck_assert_uint_eq(d.vxlan_index, p.d[1].vxlan_index);
    OK(rtnl_link_find(mover->rtnl, "sox001001", &link, &e));
    ck_assert(ip_equal(link.vxlan.local, mover->ip));
    ck_assert(boxes_talk(&w, &p.a, &p.b));
    hosts_end(&w);
}
END_TEST

/* As in many clouds: a router translates it. */
START_TEST(a_host_may_be_known_by_an_address_that_it_does_not_have)
{
    struct hosts w;
    struct rtnl_link link;
    hosts_start(&w);
    w.host[0].ip = an_ip("203.0.113.7");
    struct device d = given_network(&w, 0, VNI);
    OK(rtnl_link_find(w.host[0].rtnl, "sox001001", &link, &e));
    ck_assert(ip_is_none(link.vxlan.local));
    ck_assert_uint_eq(d.mtu, WIRE_MTU - VXLAN_BYTES);
    hosts_end(&w);
}
END_TEST

START_TEST(who_has_the_vni_is_named)
{
    struct hosts w;
    struct err why = {0};
    struct device d;
    struct rtnl_link other;
    const uint8_t mac[6] = {2, 0, 0, 0, 0, 7};
    hosts_start(&w);
    struct rtnl *r = w.host[0].rtnl;
    OK(rtnl_bridge_new(r, "theirs", mac, WIRE_MTU, &e));
    OK(rtnl_link_find(r, "theirs", &other, &e));
    struct rtnl_vxlan v = {.vni = VNI, .port = UDP_PORT, .local = w.host[0].ip};
    OK(rtnl_vxlan_new(r, "flannel.1", mac, 1450, other.index, &v, &e));

    ck_assert_int_eq(host_ensure(&w, 0, VNI, &d, &why), ERR_EXISTS);
    ck_assert_msg(strstr(why.msg, "flannel.1") != NULL, "%s", why.msg);
    ck_assert_int_eq(host_ensure(&w, 0, VNI + 1, &d, &why), 0);
    hosts_end(&w);
}
END_TEST

START_TEST(a_program_on_the_vxlan_port_is_told_of)
{
    struct hosts w;
    struct err why = {0};
    struct device d;
    hosts_start(&w);
    int theirs = udp_at(&w, w.host[0].ns, an_ip("0.0.0.0"), UDP_PORT);
    ck_assert_int_lt(host_ensure(&w, 0, VNI, &d, &why), 0);
    ck_assert_msg(strstr(why.msg, "UDP port 4789") != NULL, "%s", why.msg);
    close(theirs);
    ck_assert_int_eq(host_ensure(&w, 0, VNI, &d, &why), 0);
    ck_assert(d.emptied);
    hosts_end(&w);
}
END_TEST

static void count_entry(void *arg, const struct nft_entry *en)
{
    (void)en;
    ++*(size_t *)arg;
}

static size_t entries_in_guard(const struct host *h, const char *set)
{
    size_t n = 0;
    OK(nft_read_set(h->nft, set, count_entry, &n, &e));
    return n;
}

START_TEST(nothing_is_left_of_a_network_that_is_removed)
{
    struct hosts w;
    uint32_t *vnis = NULL;
    size_t n = 0;
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct pair gone = given_pair(&w, 4097), stays = given_pair(&w, 4098);
    OK(device_remove(h->rtnl, h->nft, 4097, &e));
    OK(device_remove(h->rtnl, h->nft, 4097, &e));

    OK(device_list(h->rtnl, &vnis, &n, &e));
    ck_assert_uint_eq(n, 1);
    ck_assert_uint_eq(vnis[0], 4098);
    free(vnis);
    ck_assert_uint_eq(entries_in_guard(h, "overlay_ports"),
                      2); /* a container and the VXLAN device */
    ck_assert_uint_eq(entries_in_guard(h, "overlay_ipv4"), 1);
    ck_assert(boxes_talk(&w, &stays.a, &stays.b));
    (void)gone;
    hosts_end(&w);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/vxlan/device", containers_on_two_hosts_talk,
          hosts_may_have_ipv6_between_them, networks_are_apart,
          a_packet_of_the_mtu_passes_whole_and_none_is_longer, many_flows_share_few_source_ports,
          offloads_stay_on, a_host_that_moves_sends_from_its_new_address,
          a_host_may_be_known_by_an_address_that_it_does_not_have, who_has_the_vni_is_named,
          a_program_on_the_vxlan_port_is_told_of, nothing_is_left_of_a_network_that_is_removed)
