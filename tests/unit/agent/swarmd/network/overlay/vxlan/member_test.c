/* member_test.c - tests agent/swarmd/network/overlay/vxlan/member.c by traffic. Needs root. */
#include "tests/unit/agent/swarmd/network/overlay/hosts.h"

#include "tests/lib/unit.h"

static char ipv6_value(const struct hosts *w, const struct box *b, const char *ifname,
                       const char *name)
{
    char path[96], value = '?';
    snprintf(path, sizeof(path), "/proc/sys/net/ipv6/conf/%s/%s", ifname, name);
    enter(b->ns);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    enter(w->wire_ns);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(read(fd, &value, 1), 1);
    close(fd);
    return value;
}

START_TEST(both_families_work_here_and_there)
{
    struct hosts w;
    hosts_start(&w);
    struct device d = given_network(&w, 0, VNI), far = given_network(&w, 1, VNI);
    struct box a = given_box(&w, 0, &d, 5, "10.0.1.5/24", "fd00:1::5/64");
    struct box near = given_box(&w, 0, &d, 6, "10.0.1.6/24", "fd00:1::6/64");
    struct box other = given_box(&w, 1, &far, 7, "10.0.1.7/24", "fd00:1::7/64");
    given_row(&w, 0, &d, &other);
    given_row(&w, 1, &far, &a);
    ck_assert(boxes_talk(&w, &a, &near));
    ck_assert(boxes_talk_ipv6(&w, &a, &near));
    ck_assert(boxes_talk(&w, &a, &other));
    ck_assert(boxes_talk_ipv6(&w, &a, &other));
    ck_assert_int_eq(ipv6_value(&w, &a, "eth1", "disable_ipv6"), '0');
    ck_assert_int_eq(ipv6_value(&w, &a, "eth1", "accept_ra"), '0');
    hosts_end(&w);
}
END_TEST

START_TEST(ipv6_is_off_where_the_network_has_none)
{
    struct hosts w;
    hosts_start(&w);
    struct device d = given_network(&w, 0, VNI);
    struct box a = given_box(&w, 0, &d, 5, "10.0.1.5/24", NULL);
    ck_assert_int_eq(ipv6_value(&w, &a, "eth1", "disable_ipv6"), '1');
    hosts_end(&w);
}
END_TEST

START_TEST(subnets_of_one_network_share_the_wire)
{
    struct hosts w;
    hosts_start(&w);
    const struct cidr subnets[] = {a_cidr("10.0.1.0/24"), a_cidr("10.0.9.0/24")};
    struct device d = given_network(&w, 0, VNI);
    struct box a = a_box(&w, 5, "10.0.1.5/24", NULL), b = a_box(&w, 261, "10.0.9.5/24", NULL);
    a.m.subnets = b.m.subnets = subnets;
    a.m.n_subnets = b.m.n_subnets = 2;
    OK(box_connect(&w, 0, &d, &a, &e));
    OK(box_connect(&w, 0, &d, &b, &e));
    ck_assert(boxes_talk(&w, &a, &b));
    hosts_end(&w);
}
END_TEST

static unsigned index_of(const struct host *h, const char *name)
{
    struct rtnl_link link = {0};
    (void)rtnl_link_find(h->rtnl, name, &link, NULL);
    return link.index;
}

START_TEST(connecting_again_interrupts_nothing)
{
    struct hosts w;
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI);
    struct box a = given_box(&w, 0, &d, 5, "10.0.1.5/24", NULL);
    unsigned index = index_of(h, "so001001-000005");
    OK(box_connect(&w, 0, &d, &a, &e));
    ck_assert_uint_eq(index_of(h, "so001001-000005"), index);

    struct box other = a_box(&w, 5, "10.0.1.5/24", NULL); /* another container has the number now */
    struct box b = given_box(&w, 0, &d, 6, "10.0.1.6/24", NULL);
    OK(box_connect(&w, 0, &d, &other, &e));
    ck_assert_uint_ne(index_of(h, "so001001-000005"), index);
    ck_assert(boxes_talk(&w, &other, &b));
    hosts_end(&w);
}
END_TEST

START_TEST(a_disconnected_container_is_gone)
{
    struct hosts w;
    uint32_t *numbers = NULL;
    size_t n = 0;
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI), far = given_network(&w, 1, VNI);
    struct box a = given_box(&w, 0, &d, 5, "10.0.1.5/24", NULL);
    struct box b = given_box(&w, 0, &d, 6, "10.0.1.6/24", NULL);
    OK(member_disconnect(h->rtnl, h->nft, &d, &b.m, &e));
    OK(member_disconnect(h->rtnl, h->nft, &d, &b.m, &e));
    OK(member_list(h->rtnl, &d, &numbers, &n, &e));
    ck_assert_uint_eq(n, 1);
    ck_assert_uint_eq(numbers[0], 5);
    free(numbers);
    OK(device_settle(h->rtnl, &e));
    ck_assert_uint_eq(index_of(h, "so001001-000006"), 0);

    /* its address is one of the other host now, and stays so when an old container goes */
    struct box moved = given_box(&w, 1, &far, 6, "10.0.1.6/24", NULL);
    given_row(&w, 0, &d, &moved);
    given_row(&w, 1, &far, &a);
    OK(member_disconnect(h->rtnl, h->nft, &d, &b.m, &e));
    ck_assert(boxes_talk(&w, &a, &moved));
    hosts_end(&w);
}
END_TEST

START_TEST(a_full_bridge_is_told_of)
{
    struct hosts w;
    struct err why = {0};
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI);
    struct box last = a_box(&w, 5, "10.0.1.5/24", NULL);
    for (unsigned i = 0; i < DEVICE_PORTS_MAX; i++) {
        char name[IFNAMSIZ], peer[IFNAMSIZ];
        snprintf(name, sizeof(name), "port%u", i);
        snprintf(peer, sizeof(peer), "peer%u", i);
        struct rtnl_veth v = {.name = name,
                              .alias = "a port",
                              .bridge_index = d.bridge_index,
                              .peer_name = peer,
                              .netns_fd = h->ns,
                              .peer_mac = (const uint8_t[6]){2, 0, 0, 1, 1, 1},
                              .mtu = 1450};
        OK(rtnl_veth_new(h->rtnl, &v, &e));
    }
    ck_assert_int_eq(box_connect(&w, 0, &d, &last, &why), ERR_LIMIT);
    ck_assert_msg(strstr(why.msg, "1022 containers") != NULL, "%s", why.msg);
    OK(rtnl_link_del(h->rtnl, "port0", &e));
    OK(box_connect(&w, 0, &d, &last, &e));
    hosts_end(&w);
}
END_TEST

START_TEST(ipv6_is_refused_where_packets_are_too_short)
{
    struct hosts w;
    struct err why = {0};
    hosts_start(&w);
    struct host *h = &w.host[0];
    struct device_spec spec = {.vni = VNI, .port = UDP_PORT, .local = h->ip, .mtu = 1000};
    struct device d;
    enter(h->ns);
    OK(device_ensure(h->rtnl, h->nft, &spec, &d, &e));
    enter(w.wire_ns);
    struct box a = a_box(&w, 5, "10.0.1.5/24", "fd00:1::5/64");
    ck_assert_int_eq(box_connect(&w, 0, &d, &a, &why), ERR_UNIMPLEMENTED);
    ck_assert_msg(strstr(why.msg, "1280") != NULL, "%s", why.msg);
    hosts_end(&w);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/vxlan/member", both_families_work_here_and_there,
          ipv6_is_off_where_the_network_has_none, subnets_of_one_network_share_the_wire,
          connecting_again_interrupts_nothing, a_disconnected_container_is_gone,
          a_full_bridge_is_told_of, ipv6_is_refused_where_packets_are_too_short)
