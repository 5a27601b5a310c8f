/* held_port_test.c - tests agent/swarmd/network/overlay/ingress/held_port.c with clients.c and
 * ingress_table.c, by traffic: who may call a published port, and at which of a node's addresses.
 * Needs root. */
#include "tests/unit/agent/swarmd/network/overlay/mesh.h"

#include "tests/lib/unit.h"

/* As web_ports, with these limits. */
static void publish_limited(struct mesh *m, const char *clients, const char *listen)
{
    const size_t tasks[] = {0};
    struct ingress_port ports[ARRAY_SIZE(web_ports)];
    char text[128];
    char *list[8];
    size_t n = 0;
    snprintf(text, sizeof(text), "%s", clients);
    for (char *rest = text, *one; (one = strsep(&rest, ",")) != NULL && one[0] != '\0';)
        list[n++] = one;
    for (size_t i = 0; i < ARRAY_SIZE(ports); i++) {
        ports[i] = web_ports[i];
        ports[i].clients = clients_read(list, n);
        if (listen != NULL)
            ports[i].listen = a_cidr(listen);
    }
    publish_ports(m, ports, ARRAY_SIZE(ports), tasks, 1);
}

static void then_refused(struct mesh *m, int ns, struct ip to)
{
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(to, 8080, &sa);
    char got[4];
    int fd = socket_at(&m->w, ns, to.family, SOCK_STREAM, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, len), -1);
    ck_assert_int_eq(errno, ECONNREFUSED);
    close(fd);
    fd = socket_at(&m->w, ns, to.family, SOCK_DGRAM, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, len), 0);
    (void)!send(fd, "ping", 4, 0); /* from the node itself: it may hear at once */
    ck_assert(readable(fd, WAIT_MS));
    ck_assert_int_eq(recv(fd, got, sizeof(got), 0), -1);
    ck_assert(!readable(m->task[0].udp, 0));
    close(fd);
}

START_TEST(only_those_who_may_call_a_port_are_let_in)
{
    struct mesh m;
    given(&m);
    struct task *other = given_task(&m, 0, 8, WITH_WAY_OUT);
    publish_limited(&m, "10.99.0.4/32,10.99.0.0/30,10.99.0.0/31,fd99::4/128", NULL);
    ck_assert(check_at(&m, 0));
    then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), node_ip(&m, CLIENT));
    then_seen(&m, m.w.host[CLIENT].ns, node_ipv6(0), node_ipv6(CLIENT));
    then_seen(&m, m.w.host[1].ns, node_ip(&m, 0), node_ip(&m, 1));
    then_seen(&m, m.w.host[0].ns, node_ip(&m, 0), node_ip(&m, 0));
    then_seen(&m, other->box.ns, node_ip(&m, 0), node_ip(&m, 0)); /* as its host may */
    then_refused(&m, m.w.host[1].ns, node_ipv6(0));
    then_refused(&m, m.w.host[0].ns, an_ip("127.0.0.1"));
    then_refused(&m, m.w.host[0].ns, an_ip("::1"));

    publish_limited(&m, "127.0.0.0/8", NULL);
    ck_assert(check_at(&m, 0));
    then_seen(&m, m.w.host[0].ns, an_ip("127.0.0.1"), home_of(0).v4.ip);
    then_refused(&m, m.w.host[CLIENT].ns, node_ip(&m, 0));
    then_refused(&m, other->box.ns, node_ip(&m, 0));

    publish_all(&m);
    ck_assert(check_at(&m, 0));
    then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), node_ip(&m, CLIENT));
    mesh_end(&m);
}
END_TEST

/* It would keep its flow, and with it the way in, for as long as it sends. */
START_TEST(a_udp_client_who_may_call_no_more_is_let_in_no_more)
{
    struct mesh m;
    char got[4];
    given(&m);
    struct answer a =
        call_open(&m, m.w.host[CLIENT].ns, SOCK_DGRAM, node_ip(&m, 0), 8080, 0, WAIT_MS);
    ck_assert_int_eq(a.task, 0);
    publish_limited(&m, "10.99.0.3/32", NULL);
    ck_assert_int_eq(send(a.fd, "ping", 4, 0), 4);
    ck_assert(readable(a.fd, WAIT_MS));
    ck_assert_int_eq(recv(a.fd, got, sizeof(got), 0), -1);
    ck_assert(!readable(m.task[0].udp, 0));
    close(a.fd);
    mesh_end(&m);
}
END_TEST

START_TEST(a_port_listens_where_it_is_told_to)
{
    struct mesh m;
    given(&m);
    publish_limited(&m, "", "10.99.0.0/24");
    ck_assert(check_at(&m, 0));
    then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), node_ip(&m, CLIENT));
    then_refused(&m, m.w.host[CLIENT].ns, node_ipv6(0));
    then_refused(&m, m.w.host[0].ns, an_ip("127.0.0.1"));
    int theirs = listen_at(&m, m.w.host[0].ns, SOCK_STREAM, an_ip("127.0.0.1"), 8080);
    ck_assert_int_eq(try_bind(&m, AF_INET, 8080), EADDRINUSE);
    close(theirs);

    publish_limited(&m, "", "10.98.0.0/16"); /* no node is there */
    ck_assert(check_at(&m, 0));
    then_refused(&m, m.w.host[CLIENT].ns, node_ip(&m, 0));
    publish_all(&m);
    then_seen(&m, m.w.host[CLIENT].ns, node_ipv6(0), node_ipv6(CLIENT));
    mesh_end(&m);
}
END_TEST

START_TEST(a_node_gets_another_address_and_listens_there)
{
    struct mesh m;
    struct rtnl_link link;
    given(&m);
    publish_limited(&m, "", "10.98.0.0/16");
    OK(rtnl_link_find(m.w.host[0].rtnl, "eth0", &link, &e));
    OK(rtnl_address_add(m.w.host[0].rtnl, link.index, a_cidr("10.98.0.1/32"), &e));
    ck_assert(check_at(&m, 0));
    then_seen(&m, m.w.host[0].ns, an_ip("10.98.0.1"), an_ip("10.98.0.1"));
    ck_assert(check_at(&m, 0));
    mesh_end(&m);
}
END_TEST

START_TEST(a_program_on_loopback_keeps_that)
{
    struct mesh m;
    const struct ingress_conflict *c = NULL;
    mesh_start(&m);
    given_task(&m, 1, 7, WITH_WAY_OUT);
    int theirs = listen_at(&m, m.w.host[0].ns, SOCK_STREAM, an_ip("127.0.0.1"), 8080);
    publish_all(&m);
    ck_assert_uint_eq(ingress_conflicts(m.ingress[0], &c), 0);
    then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), node_ip(&m, CLIENT));
    then_seen(&m, m.w.host[CLIENT].ns, node_ipv6(0), node_ipv6(CLIENT));
    struct answer a = call_open(&m, m.w.host[0].ns, SOCK_STREAM, an_ip("127.0.0.1"), 8080, 0, 0);
    ck_assert(readable(theirs, WAIT_MS));
    close(a.fd);
    close(theirs);
    ck_assert(check_at(&m, 0));
    then_seen(&m, m.w.host[0].ns, an_ip("127.0.0.1"), home_of(0).v4.ip);
    mesh_end(&m);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/ingress/held_port",
          only_those_who_may_call_a_port_are_let_in,
          a_udp_client_who_may_call_no_more_is_let_in_no_more, a_port_listens_where_it_is_told_to,
          a_node_gets_another_address_and_listens_there, a_program_on_loopback_keeps_that)
