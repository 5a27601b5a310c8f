/* balancer_test.c - tests agent/swarmd/network/overlay/balancer/balancer.c, and with it vip_table.c
 * and vip_read.c, by traffic. Needs root. */
#include "tests/unit/agent/swarmd/network/overlay/service.h"

#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/nftables/nft_read.h"
#include "agent/swarmd/network/nftables/nft_set.h"
#include "tests/lib/unit.h"

#define DNS_PORT 40053

START_TEST(each_task_gets_its_share)
{
    struct story s;
    begin(&s);
    SET(s.b, VIP, 1, 2, 3);
    for (int f = 0; f < 2; f++) {
        int calls[3] = {0}, datagrams[3] = {0};
        for (int i = 0; i < 12; i++)
            calls[call_and_hang_up(&s, f)]++;
        for (int i = 0; i < 12; i++) {
            int fd;
            ck_assert_int_eq(dial(&s.boxes, s.client, SOCK_DGRAM, vip(f), PORT, &fd), 0);
            datagrams[say(&s, f, fd)]++;
            close(fd);
        }
        for (int t = 0; t < 3; t++) {
            ck_assert_int_eq(calls[t], 4);
            ck_assert_int_eq(datagrams[t], 4);
        }
    }
    end(&s);
}
END_TEST

START_TEST(not_every_container_begins_with_the_same_task)
{
    struct story s;
    int first[3] = {0};
    begin(&s);
    for (int i = 0; i < 60; i++) {
        SET(s.b, VIP, 1, 2, 3);
        first[call_and_hang_up(&s, 0)]++;
        ck_assert_int_eq(balancer_unset(s.b, (const struct ip[]){address(AF_INET, VIP)}, 1, NULL),
                         0);
    }
    for (int t = 0; t < 3; t++) /* by chance not once in 10^9 */
        ck_assert_int_gt(first[t], 0);
    end(&s);
}
END_TEST

START_TEST(a_service_without_tasks_refuses_at_once)
{
    struct story s;
    int fd;
    begin(&s);
    SET(s.b, VIP);
    for (int f = 0; f < 2; f++) {
        ck_assert_int_eq(dial(&s.boxes, s.client, SOCK_STREAM, vip(f), PORT, &fd), ECONNREFUSED);
        ck_assert_int_eq(udp_error(&s, vip(f)), ECONNREFUSED);
    }
    SET(s.b, VIP, 3);
    ck_assert_int_eq(call_and_hang_up(&s, 0), 2);
    SET(s.b, VIP);
    ck_assert_int_eq(dial(&s.boxes, s.client, SOCK_STREAM, vip(0), PORT, &fd), ECONNREFUSED);
    end(&s);
}
END_TEST

START_TEST(a_task_reaches_itself_through_its_service)
{
    struct story s;
    char got[8];
    begin(&s);
    struct balancer *b = open_balancer(&s, s.tasks[1], 0);
    SET(b, VIP, 2);
    for (int f = 0; f < 2; f++) {
        int here, there, udp;
        ck_assert_int_eq(call_service(&s, s.tasks[1], f, &here, &there), 1);
        ck_assert_int_eq(send(there, "me", 2, 0), 2);
        ck_assert_int_eq(recv(here, got, sizeof(got), 0), 2);
        ck_assert_int_eq(dial(&s.boxes, s.tasks[1], SOCK_DGRAM, vip(f), PORT, &udp), 0);
        ck_assert_int_eq(say(&s, f, udp), 1);
    }
    balancer_free(b);
    end(&s);
}
END_TEST

START_TEST(a_service_answers_a_ping)
{
    struct story s;
    begin(&s);
    SET(s.b, VIP, 1, 2);
    enter(s.client);
    write_sysctl("/proc/sys/net/ipv4/ping_group_range", "0 2147483647");
    for (int f = 0; f < 2; f++) {
        uint8_t echo[16] = {f == 0 ? 8 : 128}; /* RFC 792, RFC 4443: echo request */
        struct sockaddr_storage sa;
        socklen_t len = ip_to_sockaddr(vip(f), 0, &sa);
        int fd = socket(families[f], SOCK_DGRAM, f == 0 ? IPPROTO_ICMP : IPPROTO_ICMPV6);
        ck_assert_int_eq(sendto(fd, echo, sizeof(echo), 0, (struct sockaddr *)&sa, len), 16);
        ck_assert(readable(fd, BOXES_WAIT_MS));
        ck_assert_int_eq(recv(fd, echo, sizeof(echo), 0), 16);
        ck_assert_uint_eq(echo[0], f == 0 ? 0 : 129);
        close(fd);
    }
    end(&s);
}
END_TEST

static void ask_dns(int client, int resolver)
{
    char got[8];
    struct sockaddr_in dns = sockaddr_of("127.0.0.11", 53), from;
    socklen_t len = sizeof(from);
    ck_assert_int_eq(sendto(client, "name?", 5, 0, (struct sockaddr *)&dns, sizeof(dns)), 5);
    ck_assert(readable(resolver, BOXES_WAIT_MS));
    ck_assert_int_eq(recvfrom(resolver, got, 8, 0, (struct sockaddr *)&from, &len), 5);
    ck_assert_int_eq(sendto(resolver, "it", 2, 0, (struct sockaddr *)&from, len), 2);
    ck_assert(readable(client, BOXES_WAIT_MS));
    ck_assert_int_eq(recvfrom(client, got, 8, 0, (struct sockaddr *)&from, &len), 2);
    ck_assert_uint_eq(from.sin_addr.s_addr, dns.sin_addr.s_addr);
    ck_assert_uint_eq(from.sin_port, dns.sin_port);
}

START_TEST(a_container_has_port_53_for_itself_and_a_resolver)
{
    struct story s;
    int fd;
    begin(&s);
    balancer_free(s.b);
    s.b = open_balancer(&s, s.client, DNS_PORT);
    struct boxes *boxes = &s.boxes;
    struct ip any = ip_from_v4(INADDR_ANY), resolver = ip_from_v4(INADDR_LOOPBACK + 10);
    int udp = serve_at(boxes, s.client, SOCK_DGRAM, resolver, DNS_PORT);
    int tcp = serve_at(boxes, s.client, SOCK_STREAM, resolver, DNS_PORT);
    int own_udp = serve_at(boxes, s.client, SOCK_DGRAM, any, 53);
    int own_tcp = serve_at(boxes, s.client, SOCK_STREAM, any, 53);

    int client = open_in(boxes, s.client, AF_INET, SOCK_DGRAM);
    ask_dns(client, udp);
    ck_assert_int_eq(dial(boxes, s.client, SOCK_STREAM, resolver, 53, &fd), 0);
    ck_assert(readable(tcp, BOXES_WAIT_MS));
    ck_assert_int_eq(dial(boxes, s.client, SOCK_STREAM, ip_from_v4(INADDR_LOOPBACK), 53, &fd), 0);
    ck_assert(readable(own_tcp, BOXES_WAIT_MS));
    ck_assert_int_eq(dial(boxes, s.client, SOCK_DGRAM, address(AF_INET, CLIENT), 53, &fd), 0);
    ck_assert_int_eq(send(fd, "own", 3, 0), 3);
    ck_assert(readable(own_udp, BOXES_WAIT_MS));

    /* the next agent's sockets are elsewhere, and the client has kept his */
    balancer_free(s.b);
    s.b = open_balancer(&s, s.client, DNS_PORT + 1);
    ask_dns(client, serve_at(boxes, s.client, SOCK_DGRAM, resolver, DNS_PORT + 1));
    end(&s);
}
END_TEST

static void expect_check(struct balancer *b, bool want)
{
    bool intact = !want;
    struct err e = {0};
    ck_assert_msg(balancer_check(b, &intact, &e) == 0, "%s", e.msg);
    ck_assert_int_eq(intact, want);
}

START_TEST(the_next_agent_takes_over_without_a_cut)
{
    struct story s;
    char got[8];
    int here, there;
    struct ip *services = NULL;
    begin(&s);
    SET(s.b, VIP, 1, 2);
    SET(s.b, VIP + 1);
    task_dies(s.b, 9);
    call_service(&s, s.client, 0, &here, &there);
    balancer_free(s.b);
    call_and_hang_up(&s, 0);

    s.b = open_balancer(&s, s.client, 0);
    call_and_hang_up(&s, 1);
    expect_check(s.b, true);
    ck_assert_uint_eq(balancer_services(s.b, &services), 2);
    free(services);
    SET(s.b, VIP, 1, 2);
    expect_check(s.b, true);
    ck_assert_int_eq(send(here, "still", 5, 0), 5);
    ck_assert_int_eq(recv(there, got, sizeof(got), 0), 5);
    SET(s.b, VIP, 3);
    ck_assert_int_eq(call_and_hang_up(&s, 0), 2);
    task_dies(s.b, 1);
    ck_assert_int_eq(recv(here, got, sizeof(got), 0), -1);

    ck_assert_int_eq(balancer_unset(s.b, (const struct ip[]){address(AF_INET, VIP + 1)}, 1, NULL),
                     0);
    ck_assert_int_eq(balancer_unset(s.b, (const struct ip[]){address(AF_INET, VIP + 1)}, 1, NULL),
                     0);
    ck_assert_uint_eq(balancer_services(s.b, &services), 1);
    ck_assert(ip_equal(services[0], vip(0)));
    free(services);
    expect_check(s.b, true);
    end(&s);
}
END_TEST

START_TEST(what_a_container_does_to_its_table_is_found_and_mended)
{
    struct story s;
    struct nft *n = NULL, *others = NULL;
    begin(&s);
    SET(s.b, VIP, 1, 2);
    expect_check(s.b, true);
    enter(s.client);
    ck_assert_int_eq(nft_open(&others, NULL), 0);
    ck_assert_int_eq(nft_open_table(&n, "swarm_vip", NULL), 0);
    enter(s.boxes.lab.host_ns);

    struct nft_tx *tx = nft_tx_begin(others);
    nft_tx_chain(tx, "not_our_business", NULL);
    ck_assert_int_eq(nft_tx_commit(tx, NULL), 0);
    expect_check(s.b, true);

    tx = nft_tx_begin(n);
    nft_tx_set_clear(tx, "tasks4");
    ck_assert_int_eq(nft_tx_commit(tx, NULL), 0);
    expect_check(s.b, false);
    SET(s.b, VIP, 1, 2);
    call_and_hang_up(&s, 0);
    expect_check(s.b, true);

    tx = nft_tx_begin(n);
    nft_tx_drop_table(tx);
    ck_assert_int_eq(nft_tx_commit(tx, NULL), 0);
    ck_assert_int_lt(balancer_unset(s.b, (const struct ip[]){vip(0)}, 1, NULL), 0);
    struct balancer_service none = {.vip4 = vip(0)};
    ck_assert_int_eq(balancer_set(s.b, &none, 1, NULL), ERR_PRECONDITION);
    expect_check(s.b, false);
    SET(s.b, VIP, 3);
    ck_assert_int_eq(call_and_hang_up(&s, 0), 2);
    expect_check(s.b, true);
    nft_free(n);
    nft_free(others);
    end(&s);
}
END_TEST

START_TEST(a_connection_in_the_midst_of_a_change_finds_a_task)
{
    struct story s;
    struct nft *n = NULL;
    struct nft_entries w;
    begin(&s);
    SET(s.b, VIP, 1, 2, 3);
    enter(s.client);
    ck_assert_int_eq(nft_open_table(&n, "swarm_vip", NULL), 0);
    enter(s.boxes.lab.host_ns);
    /* as a packet may see it: numbers up to 2 are given out, and 0 is the only task */
    struct nft_tx *tx = nft_tx_begin(n);
    nft_entries_delete(&w, tx, "tasks4");
    for (uint32_t number = 1; number < 3; number++)
        nft_entries_put(
            &w, &(struct nft_entry){.key = (const uint32_t[]){htonl(ip("10.0.1.100")), number},
                                    .key_bytes = 8});
    nft_entries_end(&w);
    ck_assert_int_eq(nft_tx_commit(tx, NULL), 0);
    int first = call_and_hang_up(&s, 0);
    ck_assert_int_eq(call_and_hang_up(&s, 0), first);
    ck_assert_int_eq(call_and_hang_up(&s, 0), first);
    nft_free(n);
    end(&s);
}
END_TEST

START_TEST(a_container_that_fills_its_table_does_not_keep_us_busy)
{
    struct story s;
    struct nft *n = NULL;
    struct nft_entries w;
    begin(&s);
    SET(s.b, VIP, 1);
    enter(s.client);
    ck_assert_int_eq(nft_open_table(&n, "swarm_vip", NULL), 0);
    enter(s.boxes.lab.host_ns);
    for (uint32_t i = 0; i < 300000;) {
        struct nft_tx *tx = nft_tx_begin(n);
        nft_entries_add(&w, tx, "tasks4");
        for (uint32_t end = i + 50000; i < end; i++)
            nft_entries_put(&w, &(struct nft_entry){.key = (const uint32_t[]){i, 0},
                                                    .key_bytes = 8,
                                                    .value = &i,
                                                    .value_bytes = 4});
        nft_entries_end(&w);
        ck_assert_int_eq(nft_tx_commit(tx, NULL), 0);
    }
    expect_check(s.b, false);
    SET(s.b, VIP, 2);
    ck_assert_int_eq(call_and_hang_up(&s, 0), 1);
    expect_check(s.b, true);
    nft_free(n);
    end(&s);
}
END_TEST

static void on_task(void *arg, const struct nft_entry *en)
{
    uint32_t number;
    memcpy(&number, (const uint8_t *)en->key + 4, sizeof(number));
    ck_assert_uint_lt(number, 4);
    memcpy((uint32_t *)arg + number, en->value, 4);
}

START_TEST(tasks_that_stay_in_a_short_list_keep_their_elements)
{
    /* how many of the four turns each task has, and how many elements that changes */
    static const int steps[][4] = {{2, 1, 1, 4}, {1, 2, 1, 1}, {1, 1, 2, 1}, {0, 0, 4, 2},
                                   {1, 0, 3, 1}, {2, 2, 0, 3}, {2, 1, 1, 1}};
    struct story s;
    uint32_t before[4] = {0}, after[4] = {0};
    begin(&s);
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        int tasks[4];
        int changed = 0;
        for (int t = 0, n = 0; t < 3; t++)
            for (int k = 0; k < steps[i][t]; k++)
                tasks[n++] = t + 1;
        SET(s.b, VIP, tasks[0], tasks[1], tasks[2], tasks[3]);
        ck_assert_int_eq(nft_read_set(balancer_socket(s.b), "tasks4", on_task, after, NULL), 0);
        for (int n = 0; n < 4; n++)
            changed += before[n] != after[n];
        ck_assert_int_eq(changed, steps[i][3]);
        memcpy(before, after, sizeof(before));
        for (int f = 0; f < 2; f++) {
            int calls[3] = {0};
            for (int n = 0; n < 4; n++)
                calls[call_and_hang_up(&s, f)]++;
            ck_assert_mem_eq(calls, steps[i], sizeof(calls));
        }
    }
    end(&s);
}
END_TEST

START_TEST(a_thousand_services_are_set_at_once)
{
    struct story s;
    struct err e = {0};
    struct ip *vips = NULL;
    begin(&s);
    struct balancer_service *all = xcalloc(1000, sizeof(*all));
    struct ip tasks[] = {address(AF_INET, 1), address(AF_INET, 2), address(AF_INET, 3)};
    for (uint32_t i = 0; i < 1000; i++)
        all[i] = (struct balancer_service){
            .vip4 = ip_from_v4(ip("10.0.4.0") + i), .tasks4 = tasks, .n_tasks = i % 4};
    all[999].vip4 = vip(0);
    ck_assert_msg(balancer_set(s.b, all, 1000, &e) == 0, "%s", e.msg);
    expect_check(s.b, true);
    call_and_hang_up(&s, 0);
    ck_assert_uint_eq(balancer_services(s.b, &vips), 1000);
    ck_assert_msg(balancer_unset(s.b, vips, 1000, &e) == 0, "%s", e.msg);
    free(vips);
    ck_assert_uint_eq(balancer_services(s.b, &vips), 0);
    free(vips);
    expect_check(s.b, true);
    free(all);
    end(&s);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/balancer/balancer", each_task_gets_its_share,
          not_every_container_begins_with_the_same_task, a_service_without_tasks_refuses_at_once,
          a_task_reaches_itself_through_its_service, a_service_answers_a_ping,
          a_container_has_port_53_for_itself_and_a_resolver,
          the_next_agent_takes_over_without_a_cut,
          what_a_container_does_to_its_table_is_found_and_mended,
          a_connection_in_the_midst_of_a_change_finds_a_task,
          a_container_that_fills_its_table_does_not_keep_us_busy,
          tasks_that_stay_in_a_short_list_keep_their_elements, a_thousand_services_are_set_at_once)
