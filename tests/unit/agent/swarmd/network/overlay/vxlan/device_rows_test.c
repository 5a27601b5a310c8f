/* device_rows_test.c - tests agent/swarmd/network/overlay/vxlan/device_rows.c by what the kernel
 * has, and by traffic. Needs root. */
#include "tests/unit/agent/swarmd/network/overlay/hosts.h"

#include <linux/if_packet.h>
#include <net/ethernet.h>

#include "agent/swarmd/network/netlink/rtnl_entry.h"
#include "tests/lib/unit.h"

#define MANY 5000

/* Endpoints 10.1.0.0 and on, in turn on two hosts, with IPv6. */
static struct device_row *many_rows(void)
{
    struct device_row *rows = xcalloc(MANY, sizeof(*rows));
    for (uint32_t i = 0; i < MANY; i++) {
        rows[i].v4 = ip_from_v4((10U << 24) + (1U << 16) + i);
        ck_assert(ip_add(an_ip("fd00:1::"), i, &rows[i].v6));
        rows[i].host = an_ip(i % 2 == 0 ? "10.99.0.2" : "10.99.0.3");
        mac_of_addr(ip_to_v4(rows[i].v4), rows[i].mac);
    }
    return rows;
}

static size_t mended(const struct host *h, const struct device *d, const struct device_row *rows,
                     size_t n)
{
    size_t n_mended = 12345;
    OK(device_sync(h->rtnl, d, rows, n, &n_mended, &e));
    return n_mended;
}

START_TEST(thousands_of_rows_are_written_and_deleted)
{
    struct hosts w;
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI);
    CLEANUP(freep) struct device_row *rows = many_rows();
    OK(device_rows_set(h->rtnl, &d, rows, MANY, &e));
    ck_assert_uint_eq(mended(h, &d, rows, MANY), 0);
    OK(device_rows_del(h->rtnl, &d, rows, MANY / 2, &e));
    OK(device_rows_del(h->rtnl, &d, rows, MANY / 2, &e)); /* missing ones are no error */
    ck_assert_uint_eq(mended(h, &d, rows + MANY / 2, MANY / 2), 0);
    OK(device_rows_del(h->rtnl, &d, rows + MANY / 2, MANY / 2, &e));
    ck_assert_uint_eq(mended(h, &d, NULL, 0), 0);
    hosts_end(&w);
}
END_TEST

START_TEST(sync_writes_what_differs)
{
    struct hosts w;
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI);
    CLEANUP(freep) struct device_row *rows = many_rows();
    ck_assert_uint_eq(mended(h, &d, rows, MANY), 4 * MANY);
    rows[7].host = an_ip("10.99.0.4");                       /* moved: one entry */
    ck_assert_uint_eq(mended(h, &d, rows, MANY - 1), 1 + 4); /* and one row less */
    ck_assert_uint_eq(mended(h, &d, rows, MANY - 1), 0);
    hosts_end(&w);
}
END_TEST

START_TEST(what_is_only_added_changes_nobody)
{
    struct hosts w;
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI);
    CLEANUP(freep) struct device_row *rows = many_rows();
    OK(device_rows_set(h->rtnl, &d, rows, 8, &e));
    rows[7].host = an_ip("10.99.0.4"); /* an older place */
    OK(device_rows_add(h->rtnl, &d, rows + 7, 3, &e));
    rows[7].host = an_ip("10.99.0.3");
    ck_assert_uint_eq(mended(h, &d, rows, 10), 0);
    hosts_end(&w);
}
END_TEST

START_TEST(sync_mends_what_others_broke)
{
    struct hosts w;
    struct rtnl_link link;
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI), far = given_network(&w, 1, VNI);
    struct box a = given_box(&w, 0, &d, 5, "10.0.1.5/24", NULL);
    struct box b = given_box(&w, 1, &far, 6, "10.0.1.6/24", NULL);
    struct device_row row = row_of(&b, w.host[1].ip);
    given_row(&w, 0, &d, &b);
    given_row(&w, 1, &far, &a);

    /* ip link set sox001001 down; ip neigh add ... dev sox001001; ip link delete ... */
    OK(rtnl_link_find(h->rtnl, "sox001001", &link, &e));
    OK(rtnl_link_down(h->rtnl, link.index, &e));
    d = given_network(&w, 0, VNI);
    ck_assert(d.emptied);
    struct rtnl_entry wrong = {
        .kind = RTNL_ENTRY_NEIGHBOUR, .owner = 4, .mac = {2, 1, 1, 1, 1, 1}, .ip = b.m.v4.ip};
    OK(rtnl_entries_put(h->rtnl, d.vxlan_index, &wrong, 1, &e));
    ck_assert_uint_eq(mended(h, &d, &row, 1), 1);
    OK(box_connect(&w, 0, &d, &a, &e));
    ck_assert(boxes_talk(&w, &a, &b));

    OK(rtnl_link_del(h->rtnl, "sox001001", &e));
    d = given_network(&w, 0, VNI);
    ck_assert(d.emptied);
    ck_assert_uint_eq(mended(h, &d, &row, 1), 3);
    OK(box_connect(&w, 0, &d, &a, &e));
    ck_assert(boxes_talk(&w, &a, &b));

    OK(rtnl_link_del(h->rtnl, "sob001001", &e));
    d = given_network(&w, 0, VNI);
    ck_assert(d.emptied);
    (void)mended(h, &d, &row, 1);
    OK(box_connect(&w, 0, &d, &a, &e));
    ck_assert(boxes_talk(&w, &a, &b));

    d = given_network(&w, 0, VNI);
    ck_assert(!d.emptied);
    ck_assert_uint_eq(mended(h, &d, &row, 1),
                      0); /* the member's entries are none of its business */
    ck_assert(boxes_talk(&w, &a, &b));
    hosts_end(&w);
}
END_TEST

/* The number is given out again before the old row goes. */
START_TEST(an_address_that_came_here_outlives_its_old_row)
{
    struct hosts w;
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI);
    struct box a = given_box(&w, 0, &d, 5, "10.0.1.5/24", NULL);
    struct box b = a_box(&w, 6, "10.0.1.6/24", NULL);
    struct device_row old = row_of(&b, w.host[1].ip);
    given_row(&w, 0, &d, &b);
    OK(box_connect(&w, 0, &d, &b, &e));
    OK(device_rows_del(h->rtnl, &d, &old, 1, &e));
    ck_assert(boxes_talk(&w, &a, &b));
    ck_assert_uint_eq(mended(h, &d, NULL, 0), 0);
    hosts_end(&w);
}
END_TEST

START_TEST(a_host_of_the_other_family_is_refused_and_the_rest_is_written)
{
    struct hosts w;
    struct err why = {0};
    hosts_start(&w);
    const struct host *h = &w.host[0];
    struct device d = given_network(&w, 0, VNI);
    CLEANUP(freep) struct device_row *rows = many_rows();
    rows[0].host = an_ip("fd99::2");
    ck_assert_int_eq(device_rows_set(h->rtnl, &d, rows, 100, &why), ERR_UNIMPLEMENTED);
    ck_assert_msg(strstr(why.msg, "fd99::2") != NULL, "%s", why.msg);
    ck_assert_uint_eq(mended(h, &d, rows + 1, 99), 0);
    hosts_end(&w);
}
END_TEST

/* A socket that hears all ARP that arrives at a container. */
static int arp_at(struct hosts *w, const struct box *b)
{
    return socket_at(w, b->ns, AF_PACKET, SOCK_DGRAM, htons(ETH_P_ARP));
}

static size_t arp_heard(int fd)
{
    struct sockaddr_ll from;
    socklen_t len = sizeof(from);
    size_t n = 0;
    char b[64];
    while (recvfrom(fd, b, sizeof(b), MSG_DONTWAIT, (struct sockaddr *)&from, &len) > 0)
        n += from.sll_pkttype != PACKET_OUTGOING;
    return n;
}

START_TEST(who_has_is_answered_and_reaches_nobody)
{
    struct hosts w;
    hosts_start(&w);
    struct device d = given_network(&w, 0, VNI), far = given_network(&w, 1, VNI);
    struct box a = given_box(&w, 0, &d, 5, "10.0.1.5/24", NULL);
    struct box near = given_box(&w, 0, &d, 6, "10.0.1.6/24", NULL);
    struct box other = given_box(&w, 1, &far, 7, "10.0.1.7/24", NULL);
    given_row(&w, 0, &d, &other);
    given_row(&w, 1, &far, &a);
    int asked[] = {arp_at(&w, &near), arp_at(&w, &other)}, asks = arp_at(&w, &a);
    ck_assert(boxes_talk(&w, &a, &near));
    ck_assert(boxes_talk(&w, &a, &other));
    ck_assert_uint_eq(arp_heard(asks), 2);     /* an answer each */
    ck_assert_uint_eq(arp_heard(asked[0]), 1); /* the answer to its own question */
    ck_assert_uint_eq(arp_heard(asked[1]), 1);
    hosts_end(&w);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/vxlan/device_rows",
          thousands_of_rows_are_written_and_deleted, sync_writes_what_differs,
          what_is_only_added_changes_nobody, sync_mends_what_others_broke,
          an_address_that_came_here_outlives_its_old_row,
          a_host_of_the_other_family_is_refused_and_the_rest_is_written,
          who_has_is_answered_and_reaches_nobody)
