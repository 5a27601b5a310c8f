/* bridge_mend_test.c - tests reconciliation in bridge.c, and with it host_watch.c and
 * nft_ensure.c: what others break comes back by itself. Needs root, and nft as somebody would type
 * it. */
#include "tests/unit/agent/swarmd/network/lab.h"

#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/nftables/nft_read.h"
#include "tests/lib/shell.h"
#include "tests/lib/unit.h"

/* A container that is published, and a server outside. */
struct scene {
    struct lab lab;
    int web;         /* its network namespace */
    int server;      /* on its port 80 */
    int outside;     /* on port 5000 */
    struct nft *nft; /* to look */
};

static void given(struct scene *s)
{
    const struct network_port p = {.proto = IPPROTO_TCP, .host_port = 8080, .container_port = 80};
    lab_start(&s->lab);
    s->web = netns_new(&s->lab);
    lab_attach_ok(&s->lab, "web", s->web, &p, 1);
    s->server = serve(&s->lab, s->web, SOCK_STREAM, "0.0.0.0", 80);
    s->outside = serve(&s->lab, s->lab.outside_ns, SOCK_DGRAM, "0.0.0.0", 5000);
    ck_assert_int_eq(nft_open(&s->nft, NULL), 0);
}

static void end(struct scene *s)
{
    nft_free(s->nft);
    close(s->outside);
    close(s->server);
    close(s->web);
    lab_end(&s->lab);
}

static bool is_published(struct scene *s)
{
    return talks(&s->lab, s->lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, s->server, NULL);
}

static bool gets_out(struct scene *s)
{
    char seen[INET_ADDRSTRLEN] = "";
    return talks(&s->lab, s->web, SOCK_DGRAM, OUTSIDE_IP, 5000, s->outside, seen) &&
           strcmp(seen, HOST_IP) == 0;
}

static void then_all_works(struct scene *s)
{
    ck_assert(is_published(s));
    ck_assert(gets_out(s));
}

static uint32_t generation(struct scene *s)
{
    uint32_t now = 0;
    ck_assert_int_eq(nft_read_generation(s->nft, &now, NULL), 0);
    return now;
}

START_TEST(rules_that_somebody_flushes_come_back_at_once)
{
    struct scene s;
    given(&s);
    then_all_works(&s);
    shell("nft flush ruleset");
    ck_assert(!is_published(&s)); /* our loop stands still meanwhile */
    lab_await_repair(&s.lab, 400);
    then_all_works(&s);
    shell("nft delete table bridge swarm_ports");
    lab_await_repair(&s.lab, 400);
    shell("nft list set bridge swarm_ports sources | grep -q swv-ac110002");
    shell("nft flush chain inet swarm bridge_postrouting");
    lab_await_repair(&s.lab, 400);
    then_all_works(&s);
    end(&s);
}
END_TEST

/* The test holds the namespace, so the kernel does not take the interface along. */
START_TEST(an_ended_container_s_interface_is_cut_off_at_once_and_deleted_by_the_next_check)
{
    struct scene s;
    struct outcome released = {0};
    given(&s);
    network_release(s.lab.net, "web", lab_on_done, &released);
    lab_wait(&s.lab, &released.fired);
    ck_assert_int_eq(released.rv, 0);
    shell("ip -o link show swv-ac110002 | grep -v -e master -e ,UP | grep -q 'state DOWN'");
    while (if_nametoindex("swv-ac110002") != 0)
        lab_await_repair(&s.lab, 100);
    end(&s);
}
END_TEST

START_TEST(a_connection_and_a_udp_client_outlive_a_flush)
{
    struct scene s;
    char got[4];
    given(&s);
    shell("nft add table inet theirs; nft add chain inet theirs c '{ type filter hook forward "
          "priority 0; }'; nft add rule inet theirs c ct state established accept");
    int client = socket_in(&s.lab, s.lab.outside_ns, SOCK_STREAM);
    struct sockaddr_in to = sockaddr_of(HOST_IP, 8080), out = sockaddr_of(OUTSIDE_IP, 5000), from;
    socklen_t len = sizeof(from);
    ck_assert_int_eq(connect(client, (struct sockaddr *)&to, sizeof(to)), 0);
    int conn = accept(s.server, NULL, NULL);
    int udp = socket_in(&s.lab, s.web, SOCK_DGRAM);
    ck_assert_int_eq(connect(udp, (struct sockaddr *)&out, sizeof(out)), 0);

    /* conntrack goes on: it sees what is sent in between */
    shell("nft delete table inet swarm");
    ck_assert_int_eq(send(client, "ping", 4, 0), 4);
    ck_assert_int_eq(send(udp, "ping", 4, 0), 4);
    lab_await_repair(&s.lab, 400);

    /* The later the repair, the longer TCP waits before it sends again. */
    ck_assert(readable(conn, LAB_READY_MS) && recv(conn, got, 4, 0) == 4);
    while (readable(s.outside, 0))
        ck_assert_int_eq(recv(s.outside, got, 4, 0), 4);
    ck_assert_int_eq(send(udp, "ping", 4, 0), 4);
    ck_assert(readable(s.outside, 400));
    ck_assert_int_eq(recvfrom(s.outside, got, 4, 0, (struct sockaddr *)&from, &len), 4);
    ck_assert_uint_eq(ntohl(from.sin_addr.s_addr), ip(HOST_IP));
    close(udp);
    close(conn);
    close(client);
    end(&s);
}
END_TEST

START_TEST(nothing_is_written_when_all_is_right)
{
    struct scene s;
    given(&s);
    uint32_t before = generation(&s);
    shell("nft add table inet swarm_of_somebody"); /* it looks */
    lab_await_repair(&s.lab, 400);
    ck_assert_uint_eq(generation(&s), before + 1);
    shell("nft add rule inet swarm bridge_forward accept");
    lab_await_repair(&s.lab, 400);
    ck_assert_uint_eq(generation(&s), before + 3);
    lab_close_network(&s.lab); /* nor by the next swarmd */
    ck_assert_int_eq(lab_open_network(&s.lab, NULL, NULL), 0);
    ck_assert_uint_eq(generation(&s), before + 3);
    end(&s);
}
END_TEST

START_TEST(interfaces_that_somebody_takes_away_come_back_within_two_seconds)
{
    static const char *const acts[] = {
        "ip link del swarm0",
        "ip link set swarm0 down",
        "ip address flush dev swarm0",
        "ip link del swv-ac110002",
        "ip link set swv-ac110002 nomaster",
        "ip link set swv-ac110002 down",
    };
    struct scene s;
    given(&s);
    for (size_t i = 0; i < ARRAY_SIZE(acts); i++) {
        shell(acts[i]);
        ck_assert_msg(!gets_out(&s), "%s breaks nothing", acts[i]);
        lab_await_repair(&s.lab, 1010);
        lab_await_repair(&s.lab, 1010); /* the look at our own mending would find the next */
        /* The kernel opens a port late on a busy machine. Our loop stands still meanwhile. */
        for (int tries = 1; !gets_out(&s); tries++)
            ck_assert_msg(tries < 20, "%s is not mended", acts[i]);
        ck_assert_msg(is_published(&s), "%s is not mended", acts[i]);
    }
    end(&s);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/bridge/bridge_mend", rules_that_somebody_flushes_come_back_at_once,
          an_ended_container_s_interface_is_cut_off_at_once_and_deleted_by_the_next_check,
          a_connection_and_a_udp_client_outlive_a_flush, nothing_is_written_when_all_is_right,
          interfaces_that_somebody_takes_away_come_back_within_two_seconds)
