/* network_test.c - tests agent/swarmd/network/network.c, and with it bridge.c, rules.c, rtnl.c,
 * nft.c and port.c, by traffic. Needs root. */
#include "tests/unit/agent/swarmd/network/lab.h"

#include <linux/netfilter.h>
#include <time.h>

#include "agent/swarmd/network/nftables/nft.h"
#include "agent/swarmd/network/nftables/nft_set.h"
#include "agent/swarmd/network/ports/dnat.h"
#include "tests/lib/unit.h"

static struct network_port tcp(uint16_t host_port, uint16_t container_port)
{
    return (struct network_port){
        .proto = IPPROTO_TCP, .host_port = host_port, .container_port = container_port};
}

static struct network_port udp(uint16_t host_port, uint16_t container_port)
{
    return (struct network_port){
        .proto = IPPROTO_UDP, .host_port = host_port, .container_port = container_port};
}

START_TEST(a_container_reaches_the_outside_under_the_hosts_address)
{
    struct lab lab;
    char seen[INET_ADDRSTRLEN];
    lab_start(&lab);
    int c = netns_new(&lab);
    struct outcome o = lab_attach_ok(&lab, "web", c, NULL, 0);
    ck_assert_str_eq(o.a.ifname, "eth0");
    ck_assert_uint_eq(o.a.prefix, 16);
    ck_assert_uint_eq(o.a.mtu, 1400);
    ck_assert_uint_eq(ntohl(o.a.ip.s_addr), ip("172.17.0.2"));
    ck_assert_uint_eq(ntohl(o.a.gateway.s_addr), ip("172.17.0.1"));
    ck_assert_uint_eq(ntohl(network_gateway(lab.net).s_addr), ip("172.17.0.1"));
    ck_assert_mem_eq(o.a.mac, ((uint8_t[]){2, 0x42, 172, 17, 0, 2}), 6);

    int types[] = {SOCK_STREAM, SOCK_DGRAM};
    for (size_t i = 0; i < 2; i++) {
        int server = serve(&lab, lab.outside_ns, types[i], "0.0.0.0", 5000);
        ck_assert(talks(&lab, c, types[i], OUTSIDE_IP, 5000, server, seen));
        ck_assert_str_eq(seen, HOST_IP);
        close(server);
    }
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(a_published_port_is_reached_from_everywhere)
{
    struct lab lab;
    char seen[INET_ADDRSTRLEN];
    lab_start(&lab);
    int c = netns_new(&lab), other = netns_new(&lab);
    struct network_port ports[] = {tcp(8080, 80), udp(8080, 80)};
    lab_attach_ok(&lab, "web", c, ports, 2);
    lab_attach_ok(&lab, "other", other, NULL, 0);
    int types[] = {SOCK_STREAM, SOCK_DGRAM};
    for (size_t i = 0; i < 2; i++) {
        int server = serve(&lab, c, types[i], "0.0.0.0", 80);
        ck_assert(talks(&lab, lab.outside_ns, types[i], HOST_IP, 8080, server, seen));
        ck_assert_str_eq(seen, OUTSIDE_IP); /* the client's own address */
        ck_assert(talks(&lab, lab.host_ns, types[i], HOST_IP, 8080, server, seen));
        ck_assert_str_eq(seen, HOST_IP);
        ck_assert(talks(&lab, lab.host_ns, types[i], "127.0.0.1", 8080, server, seen));
        ck_assert_str_eq(seen, "172.17.0.1");
        ck_assert(talks(&lab, other, types[i], HOST_IP, 8080, server, NULL));
        ck_assert(talks(&lab, other, types[i], "172.17.0.1", 8080, server, NULL));
        ck_assert(talks(&lab, c, types[i], HOST_IP, 8080, server, NULL)); /* hairpin */
        ck_assert(!talks(&lab, other, types[i], "172.17.0.2", 80, server, NULL));
        close(server);
    }
    close(c);
    close(other);
    lab_end(&lab);
}
END_TEST

START_TEST(a_port_that_is_not_published_is_not_reached_from_outside)
{
    struct lab lab;
    lab_start(&lab);
    int c = netns_new(&lab);
    lab_attach_ok(&lab, "web", c, NULL, 0);
    int server = serve(&lab, c, SOCK_STREAM, "0.0.0.0", 80);
    /* the neighbour knows the way */
    enter(lab.outside_ns);
    struct rtnl *r = NULL;
    ck_assert_int_eq(rtnl_open(&r, NULL), 0);
    ck_assert_int_eq(rtnl_default_route_add(r, ip(HOST_IP), NULL), 0);
    rtnl_free(r);
    enter(lab.host_ns);
    ck_assert(!talks(&lab, lab.outside_ns, SOCK_STREAM, "172.17.0.2", 80, server, NULL));
    ck_assert(talks(&lab, lab.host_ns, SOCK_STREAM, "172.17.0.2", 80, server, NULL));
    close(server);
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(a_container_does_not_reach_the_hosts_loopback)
{
    struct lab lab;
    lab_start(&lab);
    int c = netns_new(&lab);
    lab_attach_ok(&lab, "web", c, NULL, 0);
    int server = serve(&lab, lab.host_ns, SOCK_DGRAM, "127.0.0.1", 5000);
    /* as a hostile container would: 127.0.0.1 sent out of eth0 */
    enter(c);
    int sysctl = open("/proc/sys/net/ipv4/conf/eth0/route_localnet", O_WRONLY | O_CLOEXEC);
    ck_assert_int_eq(write(sysctl, "1", 1), 1);
    close(sysctl);
    enter(lab.host_ns);
    int raw = socket_in(&lab, c, SOCK_DGRAM);
    ck_assert_int_eq(setsockopt(raw, SOL_SOCKET, SO_BINDTODEVICE, "eth0", 5), 0);
    struct sockaddr_in sa = sockaddr_of("127.0.0.1", 5000);
    (void)!sendto(raw, "ping", 4, 0, (struct sockaddr *)&sa, sizeof(sa));
    ck_assert(!readable(server, 200));
    close(raw);
    close(server);
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(a_port_published_on_one_address_is_not_on_others)
{
    struct lab lab;
    lab_start(&lab);
    int c = netns_new(&lab);
    struct network_port p = tcp(8080, 80);
    p.host_ip = ip_from_v4(INADDR_LOOPBACK);
    lab_attach_ok(&lab, "web", c, &p, 1);
    int server = serve(&lab, c, SOCK_STREAM, "0.0.0.0", 80);
    ck_assert(talks(&lab, lab.host_ns, SOCK_STREAM, "127.0.0.1", 8080, server, NULL));
    ck_assert(!talks(&lab, lab.host_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
    ck_assert(!talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));

    p = tcp(8081, 80);
    p.host_ip = ip_from_v4(ip("10.99.0.77"));
    struct outcome o =
        lab_publish(&lab, "web", (struct port_target){.ip = ip_from_v4(ip("172.17.0.2"))}, &p, 1);
    ck_assert_int_eq(o.rv, ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(o.err.msg, "10.99.0.77 is not an address of this host"));
    close(server);
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(a_port_in_use_is_refused_with_words)
{
    struct lab lab;
    char want[96];
    lab_start(&lab);
    int c = netns_new(&lab);
    int server = serve(&lab, lab.host_ns, SOCK_STREAM, "0.0.0.0", 8080);
    int dns = serve(&lab, lab.host_ns, SOCK_DGRAM, "127.0.0.1", 53);

    struct network_port p = tcp(8080, 80);
    struct outcome o = lab_attach(&lab, "web", c, &p, 1);
    ck_assert_int_eq(o.rv, ERR_EXISTS);
    snprintf(want, sizeof(want), "port 8080/tcp is in use on this host by ");
    ck_assert_msg(strstr(o.err.msg, want) != NULL, "%s", o.err.msg);
    snprintf(want, sizeof(want), "(pid %d)", getpid());
    ck_assert_msg(strstr(o.err.msg, want) != NULL, "%s", o.err.msg);

    p = udp(53, 53);
    o = lab_attach(&lab, "web", c, &p, 1);
    ck_assert_int_eq(o.rv, ERR_EXISTS);
    ck_assert_ptr_nonnull(strstr(o.err.msg, "port 53/udp is in use on this host"));

    close(server);
    close(dns);
    struct network_port both[] = {tcp(8080, 80), udp(53, 53)};
    lab_attach_ok(&lab, "web", c, both, 2); /* and the refusals left nothing behind */

    int c2 = netns_new(&lab);
    o = lab_attach(&lab, "second", c2, both, 1);
    ck_assert_int_eq(o.rv, ERR_EXISTS);
    ck_assert_ptr_nonnull(strstr(o.err.msg, "port 8080/tcp is already published by container web"));
    close(c2);
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(a_published_port_is_taken_for_the_hosts_programs)
{
    struct lab lab;
    lab_start(&lab);
    int c = netns_new(&lab), on = 1;
    struct network_port ports[] = {tcp(8080, 80), udp(8081, 80)};
    lab_attach_ok(&lab, "web", c, ports, 2);
    int fd = socket_in(&lab, lab.host_ns, SOCK_STREAM);
    struct sockaddr_in sa = sockaddr_of("0.0.0.0", 8080);
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), -1);
    ck_assert_int_eq(errno, EADDRINUSE);
    close(fd);
    fd = socket_in(&lab, lab.host_ns, SOCK_DGRAM);
    sa = sockaddr_of("127.0.0.1", 8081);
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), -1);
    ck_assert_int_eq(errno, EADDRINUSE);
    close(fd);

    lab_detach(&lab, "web");
    int server = serve(&lab, lab.host_ns, SOCK_STREAM, "0.0.0.0", 8080);
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
    close(server);
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(connections_in_time_wait_do_not_keep_a_port_from_being_published)
{
    struct lab lab;
    lab_start(&lab);
    int c = netns_new(&lab);
    int server = serve(&lab, lab.host_ns, SOCK_STREAM, "0.0.0.0", 8080);
    /* talks() closes the server's end first: that one stays in TIME_WAIT */
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
    close(server);
    int fd = socket_in(&lab, lab.host_ns, SOCK_STREAM);
    struct sockaddr_in sa = sockaddr_of("0.0.0.0", 8080);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), -1); /* so it is */
    close(fd);
    struct network_port p = tcp(8080, 80);
    lab_attach_ok(&lab, "web", c, &p, 1);
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(port_0_becomes_a_free_port_of_the_range)
{
    struct lab lab;
    lab_start(&lab);
    int c = netns_new(&lab);
    struct network_port ports[] = {tcp(0, 80), tcp(0, 81), udp(0, 53)};
    struct outcome o = lab_attach_ok(&lab, "web", c, ports, 3);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_uint_ge(o.ports[i].host_port, NETWORK_AUTO_PORT_FIRST);
        ck_assert_uint_le(o.ports[i].host_port, NETWORK_AUTO_PORT_LAST);
    }
    ck_assert_uint_ne(o.ports[0].host_port, o.ports[1].host_port);
    int server = serve(&lab, c, SOCK_STREAM, "0.0.0.0", 81);
    ck_assert(
        talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, o.ports[1].host_port, server, NULL));
    close(server);
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(a_udp_flow_from_before_finds_the_next_container)
{
    struct lab lab;
    lab_start(&lab);
    int a = netns_new(&lab), b = netns_new(&lab);
    int server_a = serve(&lab, a, SOCK_DGRAM, "0.0.0.0", 80);
    int server_b = serve(&lab, b, SOCK_DGRAM, "0.0.0.0", 80);
    int client = socket_in(&lab, lab.outside_ns, SOCK_DGRAM);
    struct sockaddr_in sa = sockaddr_of(HOST_IP, 8080);
    ck_assert_int_eq(connect(client, (struct sockaddr *)&sa, sizeof(sa)), 0);
    struct network_port p = udp(8080, 80);

    ck_assert_int_eq(send(client, "0", 1, 0), 1); /* to nobody yet */
    lab_attach_ok(&lab, "a", a, &p, 1);
    (void)!recv(client, (char[8]){0}, 8, MSG_DONTWAIT); /* the ICMP error of the first */
    ck_assert_int_eq(send(client, "1", 1, 0), 1);
    ck_assert(readable(server_a, 400));
    lab_detach(&lab, "a");
    lab_attach_ok(&lab, "b", b, &p, 1);
    ck_assert_int_eq(send(client, "2", 1, 0), 1);
    ck_assert(readable(server_b, 400));
    close(client);
    close(server_a);
    close(server_b);
    close(a);
    close(b);
    lab_end(&lab);
}
END_TEST

START_TEST(a_restarted_agent_keeps_addresses_and_ports)
{
    struct lab lab;
    lab_start(&lab);
    int a = netns_new(&lab), b = netns_new(&lab), c = netns_new(&lab);
    struct network_port p = tcp(8080, 80);
    lab_attach_ok(&lab, "a", a, NULL, 0);
    struct outcome before = lab_attach_ok(&lab, "b", b, &p, 1);
    lab_close_network(&lab);
    int server = serve(&lab, b, SOCK_STREAM, "0.0.0.0", 80);
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));

    ck_assert_int_eq(lab_open_network(&lab, NULL, NULL), 0);
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
    struct outcome o = lab_attach_ok(&lab, "c", c, NULL, 0);
    ck_assert_uint_eq(ntohl(o.a.ip.s_addr), ip("172.17.0.4")); /* not one of theirs */
    o = lab_attach_ok(&lab, "b", b, &p, 1);                    /* attached anew: the same address */
    ck_assert_uint_eq(o.a.ip.s_addr, before.a.ip.s_addr);
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
    close(server);
    close(a);
    close(b);
    close(c);
    lab_end(&lab);
}
END_TEST

struct found {
    bool fired;
    int rv;
    size_t n;
    char ids[256];
};

static void on_reconciled(void *arg, const char *id, const struct network_attachment *a,
                          const struct port_list *ports, int rv, const struct err *e)
{
    struct found *f = arg;
    (void)ports, (void)e;
    if (id == NULL) {
        f->fired = true;
        f->rv = rv;
        return;
    }
    ck_assert_ptr_nonnull(a);
    f->n++;
    snprintf(f->ids + strlen(f->ids), sizeof(f->ids) - strlen(f->ids), "%s ", id);
}

static struct found reconcile(struct lab *lab, const struct network_live *live, size_t n)
{
    struct found f = {0};
    network_reconcile(lab->net, live, n, on_reconciled, &f);
    lab_wait(lab, &f.fired);
    ck_assert_int_eq(f.rv, 0);
    return f;
}

static size_t count_our_links(void)
{
    struct rtnl *r = NULL;
    struct rtnl_link *links = NULL;
    size_t n = 0, ours = 0;
    ck_assert_int_eq(rtnl_open(&r, NULL), 0);
    ck_assert_int_eq(rtnl_links(r, &links, &n, NULL), 0);
    for (size_t i = 0; i < n; i++)
        ours += strncmp(links[i].name, "swv-", 4) == 0;
    free(links);
    rtnl_free(r);
    return ours;
}

START_TEST(reconciling_heals_what_others_broke)
{
    struct lab lab;
    lab_start(&lab);
    int c = netns_new(&lab);
    struct network_port p = tcp(8080, 80);
    lab_attach_ok(&lab, "web", c, &p, 1);
    int server = serve(&lab, c, SOCK_STREAM, "0.0.0.0", 80);
    struct network_live live = {.container_id = "web", .netns_fd = c};
    struct rtnl *r = NULL;
    struct nft *n = NULL;
    ck_assert_int_eq(rtnl_open(&r, NULL), 0);
    ck_assert_int_eq(nft_open(&n, NULL), 0);

    ck_assert_int_eq(rtnl_link_del(r, "swv-ac110002", NULL), 0); /* a veth */
    struct found f = reconcile(&lab, &live, 1);
    ck_assert_str_eq(f.ids, "web ");
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));

    struct nft_tx *tx = nft_tx_begin(n); /* the table */
    nft_tx_drop_table(tx);
    ck_assert_int_eq(nft_tx_commit(tx, NULL), 0);
    reconcile(&lab, &live, 1);
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));

    ck_assert_int_eq(rtnl_link_del(r, "swarm0", NULL), 0); /* the bridge */
    reconcile(&lab, &live, 1);
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
    ck_assert(talks(&lab, lab.host_ns, SOCK_STREAM, "127.0.0.1", 8080, server, NULL));

    tx = nft_tx_begin_other(n, NFPROTO_INET, DNAT_TABLE); /* one map in another shape */
    nft_tx_drop_table(tx);
    nft_tx_set(tx,
               &(struct nft_set){.name = DNAT_PORTS4, .key_type = NFT_TYPE_IPV4, .key_bytes = 4});
    ck_assert_int_eq(nft_tx_commit(tx, NULL), 0);
    reconcile(&lab, &live, 1);
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
    nft_free(n);
    rtnl_free(r);
    close(server);
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(only_those_who_may_call_a_port_are_let_in)
{
    struct lab lab;
    lab_start(&lab);
    int c = netns_new(&lab), other = netns_new(&lab);
    struct network_port p = tcp(8080, 80);
    struct clients clients =
        clients_read((char *[]){(char *)OUTSIDE_IP "/32", (char *)"fd00::/8"}, 2);
    p.clients = &clients;
    lab_attach_ok(&lab, "web", c, &p, 1);
    lab_attach_ok(&lab, "other", other, NULL, 0);
    int server = serve(&lab, c, SOCK_STREAM, "0.0.0.0", 80);
    struct network_live live[] = {{.container_id = "web", .netns_fd = c},
                                  {.container_id = "other", .netns_fd = other}};
    for (int again = 0; again < 2; again++) {
        ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
        ck_assert(!talks(&lab, lab.host_ns, SOCK_STREAM, "127.0.0.1", 8080, server, NULL));
        ck_assert(!talks(&lab, other, SOCK_STREAM, HOST_IP, 8080, server, NULL));
        (void)reconcile(&lab, live, 2);
    }
    clients = clients_read((char *[]){(char *)HOST_IP "/32"}, 1);
    lab_attach_ok(&lab, "web", c, &p, 1); /* another container with the port */
    ck_assert(!talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
    ck_assert(talks(&lab, other, SOCK_STREAM, HOST_IP, 8080, server, NULL)); /* as its host may */
    close(server);
    close(other);
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(reconciling_leaves_nothing_of_containers_that_are_gone)
{
    struct lab lab;
    lab_start(&lab);
    int a = netns_new(&lab), b = netns_new(&lab);
    struct network_port p = tcp(8080, 80);
    lab_attach_ok(&lab, "a", a, &p, 1);
    lab_attach_ok(&lab, "b", b, NULL, 0);
    lab_close_network(&lab);
    ck_assert_int_eq(lab_open_network(&lab, NULL, NULL), 0);
    struct network_live live = {.container_id = "b", .netns_fd = b};
    struct found f = reconcile(&lab, &live, 1);
    ck_assert_str_eq(f.ids, "b ");
    ck_assert_uint_eq(count_our_links(), 1);
    int server = serve(&lab, lab.host_ns, SOCK_STREAM, "0.0.0.0", 8080); /* free again */
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 8080, server, NULL));
    f = reconcile(&lab, NULL, 0);
    ck_assert_uint_eq(f.n, 0);
    ck_assert_uint_eq(count_our_links(), 0);
    close(server);
    close(a);
    close(b);
    lab_end(&lab);
}
END_TEST

START_TEST(the_subnet_avoids_the_hosts_routes)
{
    struct lab lab;
    struct err e = {0};
    lab_start(&lab);
    lab_close_network(&lab);
    lab_up_link("lan", "172.17.9.9"); /* the default is the host's now, and no container uses it */
    ck_assert_int_eq(lab_open_network(&lab, NULL, &e), 0);
    int c = netns_new(&lab);
    struct outcome o = lab_attach_ok(&lab, "web", c, NULL, 0);
    ck_assert_uint_eq(ntohl(o.a.ip.s_addr), ip("172.30.0.2"));
    lab_close_network(&lab);
    ck_assert_int_eq(lab_open_network(&lab, "172.17.8.0/22", &e), ERR_EXISTS);
    ck_assert_ptr_nonnull(
        strstr(e.msg, "subnet 172.17.8.0/22 overlaps with 172.17.9.0/24 of this host"));
    lab.net = NULL;
    close(c);
    lab_end(&lab);
}
END_TEST

START_TEST(requests_that_wait_at_close_are_canceled)
{
    struct lab lab;
    lab_start(&lab);
    int c = netns_new(&lab);
    enum { N = 20 };
    struct outcome o[N] = {0};
    char id[16];
    for (int i = 0; i < N; i++) {
        snprintf(id, sizeof(id), "c%d", i);
        network_detach(lab.net, id, lab_on_done, &o[i]);
    }
    struct outcome last = {0};
    network_attach(lab.net, "x", "eth0", NULL, c, lab_on_attached, &last);
    lab_close_network(&lab);
    for (int i = 0; i < N; i++)
        ck_assert(o[i].fired && (o[i].rv == 0 || o[i].rv == ERR_CANCELED));
    ck_assert(last.fired);
    close(c);
    lab_end(&lab);
}
END_TEST

static double now_ms(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (double)ts.tv_sec * 1e3 + (double)ts.tv_nsec / 1e6;
}

START_TEST(two_hundred_containers_attach_and_leave_nothing)
{
    enum { N = 200 };
    static struct outcome o[N], published[N], withdrawn[N], gone[N];
    static int ns[N];
    struct lab lab;
    char id[16];
    lab_start(&lab);
    for (int i = 0; i < N; i++)
        ns[i] = netns_new(&lab);
    double t0 = now_ms();
    for (int i = 0; i < N; i++) {
        snprintf(id, sizeof(id), "c%d", i);
        network_attach(lab.net, id, "eth0", NULL, ns[i], lab_on_attached, &o[i]);
    }
    for (int i = 0; i < N; i++) {
        lab_wait(&lab, &o[i].fired);
        ck_assert_msg(o[i].rv == 0, "%s", o[i].err.msg);
        snprintf(id, sizeof(id), "c%d", i);
        struct network_port p = tcp((uint16_t)(10000 + i), 80);
        const struct port_target to = lab_target(&o[i].a);
        network_publish(lab.net, id, &to, &(struct port_list){&p, 1}, lab_on_published,
                        &published[i]);
    }
    for (int i = 0; i < N; i++) {
        lab_wait(&lab, &published[i].fired);
        ck_assert_msg(published[i].rv == 0, "%s", published[i].err.msg);
    }
    double t1 = now_ms();
    ck_assert_uint_eq(count_our_links(), N);
    int server = serve(&lab, ns[N - 1], SOCK_STREAM, "0.0.0.0", 80);
    ck_assert(talks(&lab, lab.outside_ns, SOCK_STREAM, HOST_IP, 10000 + N - 1, server, NULL));
    close(server);
    double t2 = now_ms();
    for (int i = 0; i < N; i++) {
        snprintf(id, sizeof(id), "c%d", i);
        network_unpublish(lab.net, id, lab_on_done, &withdrawn[i]);
        network_detach(lab.net, id, lab_on_done, &gone[i]);
    }
    for (int i = 0; i < N; i++) {
        lab_wait(&lab, &gone[i].fired);
        ck_assert_msg(gone[i].rv == 0, "%s", gone[i].err.msg);
        ck_assert_msg(withdrawn[i].rv == 0, "%s", withdrawn[i].err.msg);
    }
    printf("attach %.2f ms, detach %.2f ms each\n", (t1 - t0) / N, (now_ms() - t2) / N);
    ck_assert_uint_eq(count_our_links(), 0);
    CLEANUP(buf_done) struct buf state = {0};
    char path[128];
    snprintf(path, sizeof(path), "%s/network.json", lab.dir);
    ck_assert_int_eq(fs_read_file(AT_FDCWD, path, 1 << 20, &state, NULL), 0);
    ck_assert_ptr_nonnull(strstr(buf_str(&state), "\"attachments\":[]"));
    for (int i = 0; i < N; i++)
        close(ns[i]);
    lab_end(&lab);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/network", a_container_reaches_the_outside_under_the_hosts_address,
          a_published_port_is_reached_from_everywhere,
          a_port_that_is_not_published_is_not_reached_from_outside,
          a_container_does_not_reach_the_hosts_loopback,
          a_port_published_on_one_address_is_not_on_others,
          only_those_who_may_call_a_port_are_let_in, a_port_in_use_is_refused_with_words,
          a_published_port_is_taken_for_the_hosts_programs,
          connections_in_time_wait_do_not_keep_a_port_from_being_published,
          port_0_becomes_a_free_port_of_the_range, a_udp_flow_from_before_finds_the_next_container,
          a_restarted_agent_keeps_addresses_and_ports, reconciling_heals_what_others_broke,
          reconciling_leaves_nothing_of_containers_that_are_gone,
          the_subnet_avoids_the_hosts_routes, requests_that_wait_at_close_are_canceled,
          two_hundred_containers_attach_and_leave_nothing)
