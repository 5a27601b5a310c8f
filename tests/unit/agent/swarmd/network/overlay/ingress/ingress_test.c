/* ingress_test.c - tests agent/swarmd/network/overlay/ingress/ingress.c with ingress_table.c,
 * ingress_flows.c, way_back.c and home.c, by traffic: who reaches a published port by whom, and
 * what the task sees of him. Needs root. */
#include "tests/unit/agent/swarmd/network/overlay/mesh.h"

#include <linux/netfilter.h>

#include "agent/swarmd/network/nftables/nft_read.h"
#include "agent/swarmd/network/nftables/nft_rule.h"
#include "agent/swarmd/network/overlay/ingress/ingress_table.h"
#include "agent/swarmd/network/ports/port.h"
#include "tests/lib/unit.h"

/* --- every kind of client -------------------------------------------------------------------- */

START_TEST(a_task_sees_the_client_through_every_node)
{
    struct mesh m;
    given(&m);
    for (int i = 0; i < NODES; i++) {
        then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, i), node_ip(&m, CLIENT));
        then_seen(&m, m.w.host[CLIENT].ns, node_ipv6(i), node_ipv6(CLIENT));
    }
    mesh_end(&m);
}
END_TEST

START_TEST(a_node_is_its_own_client)
{
    struct mesh m;
    given(&m);
    for (int i = 0; i < NODES; i++) { /* the task is on node 1 */
        then_seen(&m, m.w.host[i].ns, node_ip(&m, i), node_ip(&m, i));
        then_seen(&m, m.w.host[i].ns, node_ipv6(i), node_ipv6(i));
        then_seen(&m, m.w.host[i].ns, an_ip("127.0.0.1"), home_of(i).v4.ip);
        then_seen(&m, m.w.host[i].ns, an_ip("::1"), home_of(i).v6.ip);
    }
    mesh_end(&m);
}
END_TEST

START_TEST(a_node_is_the_client_of_another)
{
    struct mesh m;
    given(&m);
    then_seen(&m, m.w.host[0].ns, node_ip(&m, 2), node_ip(&m, 0));
    then_seen(&m, m.w.host[1].ns, node_ip(&m, 0), node_ip(&m, 1)); /* where the task is */
    then_seen(&m, m.w.host[1].ns, node_ipv6(0), node_ipv6(1));
    mesh_end(&m);
}
END_TEST

START_TEST(a_container_is_known_as_its_host)
{
    struct mesh m;
    given(&m);
    given_task(&m, 2, 8, WITH_WAY_OUT); /* publishes nothing */
    then_seen(&m, m.task[1].box.ns, node_ip(&m, 2), node_ip(&m, 2));
    then_seen(&m, m.task[1].box.ns, node_ip(&m, 0), node_ip(&m, 2));
    then_seen(&m, m.task[0].box.ns, node_ip(&m, 1), node_ip(&m, 1)); /* to itself */
    then_seen(&m, m.task[0].box.ns, node_ip(&m, 0), node_ip(&m, 1));
    mesh_end(&m);
}
END_TEST

START_TEST(one_port_of_a_client_reaches_two_nodes)
{
    struct mesh m;
    given(&m);
    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        struct answer a[NODES];
        for (int k = 0; k < NODES; k++) {
            a[k] =
                call_open(&m, m.w.host[CLIENT].ns, types[i], node_ip(&m, k), 8080, 4000, WAIT_MS);
            ck_assert_msg(a[k].task == 0, "%s by node %d", i == 0 ? "tcp" : "udp", k);
            ck_assert(ip_equal(a[k].from, node_ip(&m, CLIENT)));
        }
        ck_assert_uint_eq(a[0].from_port, 4000);
        for (int k = 0; k < NODES; k++)
            close(a[k].fd);
    }
    mesh_end(&m);
}
END_TEST

START_TEST(a_task_without_a_way_out_is_reached)
{
    struct mesh m;
    mesh_start(&m);
    given_task(&m, 1, 7, INTERNAL);
    publish_all(&m);
    then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), node_ip(&m, CLIENT));
    then_seen(&m, m.w.host[CLIENT].ns, node_ipv6(1), node_ipv6(CLIENT));

    /* and still has none, nor waits for one */
    struct ip outside[] = {node_ip(&m, CLIENT), node_ipv6(CLIENT)};
    for (size_t i = 0; i < ARRAY_SIZE(outside); i++) {
        struct sockaddr_storage sa;
        socklen_t len = ip_to_sockaddr(outside[i], 9, &sa);
        int fd = socket_at(&m.w, m.task[0].box.ns, outside[i].family, SOCK_STREAM, 0);
        ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, len), -1);
        ck_assert_int_eq(errno, ENETUNREACH);
        close(fd);
        fd = socket_at(&m.w, m.task[0].box.ns, outside[i].family, SOCK_DGRAM, 0);
        ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, len), 0);
        (void)!send(fd, "ping", 4, 0);
        ck_assert_int_eq(send(fd, "ping", 4, 0), -1);
        close(fd);
    }
    mesh_end(&m);
}
END_TEST

START_TEST(a_udp_server_may_be_bound_to_its_address)
{
    struct mesh m;
    given(&m);
    struct task *t = &m.task[0];
    close(t->udp);
    t->udp = listen_at(&m, t->box.ns, SOCK_DGRAM, t->box.m.v4.ip, 80);
    struct answer a = call(&m, m.w.host[CLIENT].ns, SOCK_DGRAM, node_ip(&m, 0));
    ck_assert_int_eq(a.task, 0);
    mesh_end(&m);
}
END_TEST

/* --- who answers ----------------------------------------------------------------------------- */

START_TEST(tasks_answer_in_turn)
{
    struct mesh m;
    int count[TASKS_MAX] = {0};
    mesh_start(&m);
    for (int i = 0; i < NODES; i++)
        given_task(&m, i, (uint8_t)(7 + i), WITH_WAY_OUT);
    publish_all(&m);
    for (int i = 0; i < 4 * NODES; i++) {
        struct answer a = call(&m, m.w.host[CLIENT].ns, types[i % 2], node_ip(&m, 0));
        ck_assert_int_ge(a.task, 0);
        count[a.task]++;
    }
    for (int i = 0; i < NODES; i++)
        ck_assert_int_eq(count[i], 4);

    publish(&m, (const size_t[]){2}, 1); /* the others are about to end */
    for (int i = 0; i < 4; i++)
        ck_assert_int_eq(call(&m, m.w.host[CLIENT].ns, types[i % 2], node_ip(&m, 1)).task, 2);
    mesh_end(&m);
}
END_TEST

static int refusal(struct mesh *m, int type, struct ip to)
{
    struct answer a = call_open(m, m->w.host[CLIENT].ns, type, to, 8080, 0, 0);
    int error = 0;
    socklen_t len = sizeof(error);
    ck_assert(readable(a.fd, WAIT_MS));
    ck_assert_int_eq(getsockopt(a.fd, SOL_SOCKET, SO_ERROR, &error, &len), 0);
    close(a.fd);
    return error;
}

START_TEST(a_service_without_tasks_refuses_at_once)
{
    struct mesh m;
    mesh_start(&m);
    publish_all(&m);
    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        ck_assert_int_eq(refusal(&m, types[i], node_ip(&m, 0)), ECONNREFUSED);
        ck_assert_int_eq(refusal(&m, types[i], node_ipv6(0)), ECONNREFUSED);
    }
    mesh_end(&m);
}
END_TEST

/* Sends on; which task got it. */
static int say_again(struct mesh *m, int fd)
{
    struct answer a = {0};
    char got[4];
    ck_assert_int_eq(send(fd, "ping", 4, 0), 4);
    int task = wait_for_task(m, SOCK_DGRAM, WAIT_MS);
    ck_assert_int_ge(task, 0);
    answer_client(&m->task[task], SOCK_DGRAM, &a);
    ck_assert(readable(fd, WAIT_MS));
    ck_assert_int_eq(recv(fd, got, 4, 0), 4);
    return task;
}

static void when_gone(struct mesh *m, int node, const struct task *t)
{
    enter(m->w.host[node].ns);
    ingress_reset(m->ingress[node], (const struct ip[]){t->box.m.v4.ip, t->box.m.v6.ip}, 2, false);
    OK(ingress_settle(m->ingress[node], NULL, &e));
    enter(m->w.wire_ns);
}

START_TEST(a_udp_client_leaves_a_task_that_is_gone)
{
    struct mesh m;
    mesh_start(&m);
    given_task(&m, 1, 7, WITH_WAY_OUT);
    given_task(&m, 2, 8, WITH_WAY_OUT);
    publish(&m, (const size_t[]){0}, 1);
    struct answer a =
        call_open(&m, m.w.host[CLIENT].ns, SOCK_DGRAM, node_ip(&m, 0), 8080, 0, WAIT_MS);
    ck_assert_int_eq(a.task, 0);
    publish(&m, (const size_t[]){1}, 1);
    ck_assert_int_eq(say_again(&m, a.fd), 0); /* it has time to end */
    when_gone(&m, 0, &m.task[0]);
    ck_assert_int_eq(say_again(&m, a.fd), 1);
    close(a.fd);
    mesh_end(&m);
}
END_TEST

/* As if its host had lost power. */
static void cut_off(struct mesh *m, const struct task *t)
{
    struct rtnl *in = NULL;
    struct rtnl_link link;
    enter(t->box.ns);
    OK(rtnl_open(&in, &e));
    enter(m->w.wire_ns);
    OK(rtnl_link_find(in, "eth1", &link, &e));
    OK(rtnl_link_down(in, link.index, &e));
    rtnl_free(in);
}

/* The port of a client that got no answer is used again, after its service was removed and created
 * anew: without the ingress network leaving the host, and with it. */
START_TEST(a_client_s_port_does_not_lead_to_a_task_of_a_removed_service)
{
    for (int closes = 0; closes < 2; closes++) {
        struct mesh m;
        mesh_start(&m);
        given_task(&m, 1, 7, WITH_WAY_OUT);
        given_task(&m, 2, 8, WITH_WAY_OUT);
        publish(&m, (const size_t[]){0}, 1);
        cut_off(&m, &m.task[0]);
        struct answer a =
            call_open(&m, m.w.host[CLIENT].ns, SOCK_STREAM, node_ip(&m, 0), 8080, 40000, 100);
        ck_assert_int_eq(a.task, -1);
        close(a.fd);
        publish_ports(&m, NULL, 0, NULL, 0);
        if (closes) {
            const struct cidr subnet = a_cidr("10.0.0.0/16");
            enter(m.w.host[0].ns);
            OK(ingress_close(m.ingress[0], &e));
            OK(ingress_forget_flows(m.ingress[0], &subnet, 1, &e));
            enter(m.w.wire_ns);
        } else {
            when_gone(&m, 0, &m.task[0]);
        }
        publish(&m, (const size_t[]){1}, 1);
        a = call_open(&m, m.w.host[CLIENT].ns, SOCK_STREAM, node_ip(&m, 0), 8080, 40000, WAIT_MS);
        ck_assert_int_eq(a.task, 1);
        close(a.fd);
        mesh_end(&m);
    }
}
END_TEST

/* What a client that only waits for his answer hears. */
static int hears(struct mesh *m, int ns, struct ip to, const struct task *t)
{
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(to, 8080, &sa);
    char got;
    int fd = socket_at(&m->w, ns, to.family, SOCK_STREAM, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, len), 0);
    ck_assert(readable(t->tcp, WAIT_MS));
    int conn = accept(t->tcp, NULL, NULL);
    cut_off(m, t);
    publish(m, (const size_t[]){1}, m->n_tasks - 1);
    when_gone(m, 0, t);
    ck_assert(readable(fd, WAIT_MS));
    int error = recv(fd, &got, 1, 0) < 0 ? errno : 0;
    close(conn);
    close(fd);
    return error;
}

START_TEST(a_client_that_waits_for_a_task_that_is_gone_is_told)
{
    for (int others = 0; others < 2; others++) {
        struct mesh m;
        mesh_start(&m);
        given_task(&m, 1, 7, WITH_WAY_OUT);
        publish_all(&m);
        if (others > 0)
            given_task(&m, 2, 8, WITH_WAY_OUT);
        ck_assert_int_eq(hears(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), &m.task[0]), ECONNRESET);
        mesh_end(&m);
    }
}
END_TEST

START_TEST(a_client_by_ipv6_is_told_too)
{
    struct mesh m;
    given(&m);
    ck_assert_int_eq(hears(&m, m.w.host[CLIENT].ns, node_ipv6(0), &m.task[0]), ECONNRESET);
    mesh_end(&m);
}
END_TEST

START_TEST(a_udp_client_from_before_is_led_too)
{
    struct mesh m;
    mesh_start(&m);
    given_task(&m, 1, 7, WITH_WAY_OUT);
    struct answer a = call_open(&m, m.w.host[CLIENT].ns, SOCK_DGRAM, node_ip(&m, 0), 8080, 0, 100);
    ck_assert_int_eq(a.task, -1);
    ck_assert(readable(a.fd, WAIT_MS)); /* nobody is there */
    ck_assert_int_eq(send(a.fd, "ping", 4, 0), -1);
    publish_all(&m);
    ck_assert_int_eq(say_again(&m, a.fd), 0);
    close(a.fd);
    mesh_end(&m);
}
END_TEST

/* --- the host's own ports -------------------------------------------------------------------- */

START_TEST(a_program_keeps_its_port)
{
    struct mesh m;
    const struct ingress_conflict *c = NULL;
    char pid[24];
    mesh_start(&m);
    given_task(&m, 1, 7, WITH_WAY_OUT);
    int theirs = listen_at(&m, m.w.host[0].ns, SOCK_STREAM, an_ip("0.0.0.0"), 8080);
    publish_all(&m);
    ck_assert_uint_eq(ingress_conflicts(m.ingress[0], &c), 1); /* udp is free */
    ck_assert_uint_eq(c->port.port, 8080);
    ck_assert_uint_eq(c->service, WEB);
    snprintf(pid, sizeof(pid), "(pid %d)", getpid());
    ck_assert_msg(strstr(c->why, "port 8080/tcp is in use") != NULL && strstr(c->why, pid) != NULL,
                  "%s", c->why);
    struct answer a =
        call_open(&m, m.w.host[CLIENT].ns, SOCK_STREAM, node_ip(&m, 0), 8080, 0, REFUSE_MS);
    ck_assert_int_eq(a.task, -1);
    ck_assert(readable(theirs, WAIT_MS));
    close(a.fd);
    ck_assert_int_eq(call(&m, m.w.host[CLIENT].ns, SOCK_STREAM, node_ip(&m, 1)).task, 0);

    close(theirs);
    ck_assert(check_at(&m, 0));
    ck_assert_uint_eq(ingress_conflicts(m.ingress[0], &c), 0);
    then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), node_ip(&m, CLIENT));
    mesh_end(&m);
}
END_TEST

START_TEST(a_published_port_is_held_until_it_is_withdrawn)
{
    struct mesh m;
    given(&m);
    ck_assert_int_eq(try_bind(&m, AF_INET, 8080), EADDRINUSE);
    ck_assert_int_eq(try_bind(&m, AF_INET6, 8080), EADDRINUSE);
    const struct ingress_service gone = {.id = WEB};
    OK(set_at(&m, 0, &gone, 1, &e));
    ck_assert_int_eq(try_bind(&m, AF_INET, 8080), 0);
    ck_assert_int_eq(refusal(&m, SOCK_STREAM, node_ip(&m, 0)), ECONNREFUSED);
    mesh_end(&m);
}
END_TEST

START_TEST(the_port_of_the_managers_is_never_taken)
{
    struct mesh m;
    const struct ingress_conflict *c = NULL;
    const struct ingress_port port = {.proto = IPPROTO_TCP, .port = 2377, .to = 22};
    mesh_start(&m);
    given_task(&m, 1, 7, WITH_WAY_OUT);
    const struct ingress_service s = {
        .id = 3, .ports = &port, .n_ports = 1, .tasks4 = &m.task[0].box.m.v4.ip, .n_tasks = 1};
    OK(set_at(&m, 0, &s, 1, &e));
    ck_assert_uint_eq(ingress_conflicts(m.ingress[0], &c), 1);
    ck_assert_str_eq(c->why, "port 2377/tcp is reserved for this host's manager");
    ck_assert(check_at(&m, 0));
    ck_assert_int_eq(try_bind(&m, AF_INET, 2377), 0);
    mesh_end(&m);
}
END_TEST

START_TEST(a_port_goes_from_one_service_to_another)
{
    struct mesh m;
    mesh_start(&m);
    given_task(&m, 1, 7, WITH_WAY_OUT);
    given_task(&m, 2, 8, WITH_WAY_OUT);
    publish(&m, (const size_t[]){0}, 1);
    const struct ingress_service s[] = {{.id = WEB + 1,
                                         .ports = web_ports,
                                         .n_ports = 2,
                                         .tasks4 = &m.task[1].box.m.v4.ip,
                                         .n_tasks = 1},
                                        {.id = WEB}};
    OK(set_at(&m, 0, s, 2, &e));
    ck_assert_int_eq(call(&m, m.w.host[CLIENT].ns, SOCK_STREAM, node_ip(&m, 0)).task, 1);
    ck_assert(check_at(&m, 0));
    mesh_end(&m);
}
END_TEST

/* --- what is not let through ----------------------------------------------------------------- */

static void delete_table(struct mesh *m, int ns)
{
    struct nft *n = NULL;
    enter(ns);
    OK(nft_open_table(&n, "swarm_ingress", &e));
    enter(m->w.wire_ns);
    struct nft_tx *tx = nft_tx_begin(n);
    nft_tx_delete_table(tx);
    OK(nft_tx_commit(tx, &e));
    nft_free(n);
}

/* All that it sends goes that way. */
static void route(struct mesh *m, int ns, const char *ifname, struct ip by)
{
    struct rtnl *r = NULL;
    struct rtnl_link link;
    enter(ns);
    OK(rtnl_open(&r, &e));
    enter(m->w.wire_ns);
    OK(rtnl_link_find(r, ifname, &link, &e));
    const struct rtnl_rule rule = {.family = by.family, .priority = 50, .table = 50};
    OK(rtnl_rule_add(r, &rule, &e));
    OK(rtnl_table_route_set(r, 50, link.index, by, 0, &e));
    rtnl_free(r);
}

static bool connects(struct mesh *m, int ns, struct ip to, uint16_t port)
{
    struct answer a = call_open(m, ns, SOCK_STREAM, to, port, 0, REFUSE_MS);
    close(a.fd);
    return a.task >= 0;
}

static void say_to(struct mesh *m, int ns, struct ip to, uint16_t port)
{
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(to, port, &sa);
    int fd = socket_at(&m->w, ns, to.family, SOCK_DGRAM, 0);
    ck_assert_int_eq(sendto(fd, "ping", 4, 0, (struct sockaddr *)&sa, len), 4);
    close(fd);
}

START_TEST(nobody_reaches_what_is_not_published)
{
    struct mesh m;
    given(&m);
    /* a neighbour of the node who knows the way to its networks */
    route(&m, m.w.host[CLIENT].ns, "eth0", node_ip(&m, 0));
    ck_assert(!connects(&m, m.w.host[CLIENT].ns, m.task[0].box.m.v4.ip, 80));
    ck_assert(connects(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), 8080));
    mesh_end(&m);
}
END_TEST

START_TEST(a_node_reaches_the_published_ports_of_a_task_alone)
{
    struct mesh m;
    given(&m);
    struct task *t = &m.task[0];
    int other = listen_at(&m, t->box.ns, SOCK_STREAM, an_ip("::"), 81);
    int nodes[] = {m.w.host[0].ns, m.w.host[t->node].ns};
    for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
        ck_assert(connects(&m, nodes[i], t->box.m.v4.ip, 80));
        (void)connects(&m, nodes[i], t->box.m.v4.ip, 81);
        (void)connects(&m, nodes[i], t->box.m.v6.ip, 81);
        ck_assert(!readable(other, REFUSE_MS));
    }
    close(other);
    mesh_end(&m);
}
END_TEST

START_TEST(tasks_are_nothing_to_each_other)
{
    struct mesh m;
    struct sockaddr_storage sa;
    given(&m);
    struct task *other = given_task(&m, 2, 8, WITH_WAY_OUT);
    ck_assert(!connects(&m, other->box.ns, m.task[0].box.m.v4.ip, 80));
    int fd = socket_at(&m.w, other->box.ns, AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, "eth1", sizeof("eth1")), 0);
    socklen_t len = ip_to_sockaddr(m.task[0].box.m.v4.ip, 80, &sa);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, len), -1);
    ck_assert_int_eq(errno, ECONNREFUSED); /* at once */
    close(fd);
    delete_table(&m, other->box.ns); /* as a privileged one may */
    route(&m, other->box.ns, "eth1", m.task[0].box.m.v4.ip);
    say_to(&m, other->box.ns, m.task[0].box.m.v4.ip, 80);
    say_to(&m, other->box.ns, m.task[0].box.m.v6.ip, 80);
    ck_assert(!readable(m.task[0].udp, REFUSE_MS));
    mesh_end(&m);
}
END_TEST

/* Nor do they reach its own services there. What is sent by a node's address on the ingress network
 * arrives there, once the container's rules are away. */
START_TEST(a_node_is_no_way_out_for_tasks)
{
    struct mesh m;
    given(&m);
    delete_table(&m, m.task[0].box.ns);
    int outside = listen_at(&m, m.w.host[CLIENT].ns, SOCK_DGRAM, an_ip("0.0.0.0"), 99);
    int own = listen_at(&m, m.w.host[0].ns, SOCK_DGRAM, an_ip("0.0.0.0"), 99);
    route(&m, m.task[0].box.ns, "eth1", home_of(0).v4.ip);
    route(&m, m.w.host[CLIENT].ns, "eth0", node_ip(&m, 0)); /* who would answer */
    say_to(&m, m.task[0].box.ns, node_ip(&m, CLIENT), 99);
    say_to(&m, m.task[0].box.ns, node_ip(&m, 0), 99);
    say_to(&m, m.task[0].box.ns, home_of(0).v4.ip, 99);
    ck_assert(!readable(outside, REFUSE_MS));
    ck_assert(!readable(own, 0));
    close(outside);
    close(own);
    mesh_end(&m);
}
END_TEST

/* A table of the owner's: sees the client, and the port that he asked for. */
START_TEST(the_owner_s_firewall_has_its_say)
{
    struct mesh m;
    struct nft *own = NULL;
    given(&m);
    enter(m.w.host[0].ns);
    OK(nft_open_table(&own, "of_the_owner", &e));
    enter(m.w.wire_ns);
    struct nft_tx *tx = nft_tx_begin(own);
    nft_tx_chain(tx, "published", &(struct nft_hook){"filter", NF_INET_FORWARD, 0});
    struct nftnl_rule *r = rule_new("of_the_owner", "published");
    rule_if_out(r, RULE_IS, ifname_bridge(VNI).s);
    rule_if_ipv4(r);
    rule_if_source(r, (struct subnet){.base = ip_to_v4(node_ip(&m, CLIENT)), .prefix = 32});
    rule_drop(r);
    nft_tx_rule(tx, r);
    OK(nft_tx_commit(tx, &e));
    ck_assert(!connects(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), 8080));
    ck_assert(connects(&m, m.w.host[2].ns, node_ip(&m, 0), 8080));
    ck_assert(check_at(&m, 0)); /* and we leave it alone */
    ck_assert(!connects(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), 8080));
    nft_free(own);
    mesh_end(&m);
}
END_TEST

/* --- what others break ----------------------------------------------------------------------- */

START_TEST(what_was_deleted_comes_back)
{
    struct mesh m;
    struct sockaddr_storage sa;
    given(&m);
    ck_assert(check_at(&m, 0));
    delete_table(&m, m.w.host[0].ns);
    int fd = socket_at(&m.w, m.w.host[CLIENT].ns, AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    (void)!connect(fd, (struct sockaddr *)&sa, ip_to_sockaddr(node_ip(&m, 0), 8080, &sa));
    ck_assert(!check_at(&m, 0));
    publish_all(&m);
    ck_assert(check_at(&m, 0));
    ck_assert_int_eq(wait_for_task(&m, SOCK_STREAM, WAIT_MS), 0); /* who knocked meanwhile */
    close(accept(m.task[0].tcp, NULL, NULL));
    close(fd);
    then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), node_ip(&m, CLIENT));

    delete_table(&m, m.task[0].box.ns);
    mesh_way_back(&m, &m.task[0]);
    then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), node_ip(&m, CLIENT));
    mesh_end(&m);
}
END_TEST

/* As after a reboot: conntrack meets the connection in its middle, before the rules are back. */
START_TEST(a_connection_from_before_the_rules_is_translated_once_they_exist)
{
    struct mesh m;
    struct sockaddr_storage sa;
    const struct cidr subnet = a_cidr("10.0.0.0/16");
    given(&m);
    int fd = socket_at(&m.w, m.w.host[CLIENT].ns, AF_INET, SOCK_STREAM, 0);
    socklen_t len = ip_to_sockaddr(node_ip(&m, 0), 8080, &sa);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, len), 0);
    ck_assert(readable(m.task[0].tcp, WAIT_MS));
    int conn = accept(m.task[0].tcp, NULL, NULL);
    delete_table(&m, m.w.host[0].ns);
    OK(ingress_forget_flows(m.ingress[0], &subnet, 1, &e));
    ck_assert_int_eq(send(fd, "ping", 4, 0), 4);
    ck_assert(!check_at(&m, 0));
    publish_all(&m);
    ck_assert(readable(conn, WAIT_MS));
    close(conn);
    close(fd);
    mesh_end(&m);
}
END_TEST

START_TEST(a_client_that_connects_while_a_port_is_being_published_gets_through)
{
    struct mesh m;
    struct sockaddr_storage sa;
    int holder = -1;
    given(&m);
    publish_ports(&m, NULL, 0, NULL, 0);
    enter(m.w.host[0].ns);
    OK(port_hold_everywhere(IPPROTO_TCP, 8080, &holder, &e));
    int fd = socket_at(&m.w, m.w.host[CLIENT].ns, AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    (void)!connect(fd, (struct sockaddr *)&sa, ip_to_sockaddr(node_ip(&m, 0), 8080, &sa));
    ck_assert(!readable(fd, 100));
    close(holder);
    publish_all(&m);
    ck_assert_int_eq(wait_for_task(&m, SOCK_STREAM, WAIT_MS), 0);
    close(fd);
    mesh_end(&m);
}
END_TEST

START_TEST(another_agent_goes_on_without_a_cut)
{
    struct mesh m;
    given(&m);
    struct answer a =
        call_open(&m, m.w.host[CLIENT].ns, SOCK_DGRAM, node_ip(&m, 0), 8080, 0, WAIT_MS);
    ck_assert_int_eq(a.task, 0);
    ingress_free(m.ingress[0]);
    const struct ingress_options opt = {.state_dir = m.dir, .containers = "swarm0"};
    enter(m.w.host[0].ns);
    OK(ingress_open(&m.ingress[0], &opt, &e));
    struct ingress_service s = {.n_ports = 1, .tasks4 = &m.task[0].box.m.v4.ip, .n_tasks = 1};
    ck_assert(!ingress_leads_to_others(m.ingress[0], &s, 1));
    ck_assert(ingress_leads_to_others(m.ingress[0], &s, 0));
    enter(m.w.wire_ns);
    then_seen(&m, m.w.host[CLIENT].ns, node_ip(&m, 0), node_ip(&m, CLIENT));
    publish_all(&m);
    ck_assert_int_eq(say_again(&m, a.fd), 0);
    then_seen(&m, m.w.host[CLIENT].ns, node_ipv6(0), node_ipv6(CLIENT));
    close(a.fd);

    enter(m.w.host[0].ns);
    OK(ingress_close(m.ingress[0], &e));
    ck_assert(!ingress_leads_to_others(m.ingress[0], &s, 1));
    enter(m.w.wire_ns);
    ck_assert_int_eq(try_bind(&m, AF_INET, 8080), 0);
    mesh_end(&m);
}
END_TEST

START_TEST(without_a_published_port_the_host_is_still_no_router)
{
    struct mesh m;
    struct nft *n = NULL;
    size_t rules = 0;
    given(&m);
    enter(m.w.host[0].ns);
    OK(ingress_close(m.ingress[0], &e));
    OK(nft_open_table(&n, INGRESS_TABLE, &e));
    OK(nft_read_rules(n, &rules, &e));
    nft_free(n);
    enter(m.w.wire_ns);
    ck_assert_uint_gt(rules, 0); /* IPv6 is forwarded since, and will be until the host boots */
    mesh_end(&m);
}
END_TEST

/* --- sticky services ------------------------------------------------------------------------- */

/* Two buckets; `first` is the task of the first one. */
static void publish_sticky(struct mesh *m, size_t first)
{
    const struct member *a = &m->task[first].box.m, *b = &m->task[1 - first].box.m;
    const struct ingress_service s = {.id = WEB,
                                      .ports = web_ports,
                                      .n_ports = ARRAY_SIZE(web_ports),
                                      .tasks4 = (const struct ip[]){a->v4.ip, b->v4.ip},
                                      .tasks6 = (const struct ip[]){a->v6.ip, b->v6.ip},
                                      .n_tasks = 2,
                                      .is_sticky = true};
    for (int i = 0; i < NODES; i++)
        OK(set_at(m, i, &s, 1, &e));
}

/* Fails unless it is the same through every node, by TCP and UDP. */
static int task_of_client(struct mesh *m, int family)
{
    int task = -1;
    for (int i = 0; i < 2 * NODES; i++) {
        struct ip to = family == AF_INET ? node_ip(m, i / 2) : node_ipv6(i / 2);
        int now = call(m, m->w.host[CLIENT].ns, types[i % 2], to).task;
        ck_assert(now >= 0 && (i == 0 || now == task));
        task = now;
    }
    return task;
}

START_TEST(a_sticky_service_keeps_a_client_with_one_task_through_every_node)
{
    struct mesh m;
    given(&m);
    given_task(&m, 2, 8, WITH_WAY_OUT);
    publish_all(&m);
    publish_sticky(&m, 0);
    int by_ipv4 = task_of_client(&m, AF_INET), by_ipv6 = task_of_client(&m, AF_INET6);
    publish_sticky(&m, 1);
    ck_assert_int_eq(task_of_client(&m, AF_INET), 1 - by_ipv4);
    ck_assert_int_eq(task_of_client(&m, AF_INET6), 1 - by_ipv6);

    struct nft *other = NULL; /* its table makes the check read ours back */
    enter(m.w.host[0].ns);
    OK(nft_open_table(&other, "other", &e));
    OK(nft_tx_commit(nft_tx_begin(other), &e));
    nft_free(other);
    ck_assert(check_at(&m, 0));

    publish_all(&m);
    ck_assert_int_ne(call(&m, m.w.host[CLIENT].ns, SOCK_STREAM, node_ip(&m, 0)).task,
                     call(&m, m.w.host[CLIENT].ns, SOCK_STREAM, node_ip(&m, 0)).task);
    mesh_end(&m);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/ingress/ingress",
          without_a_published_port_the_host_is_still_no_router,
          a_task_sees_the_client_through_every_node, a_node_is_its_own_client,
          a_node_is_the_client_of_another, a_container_is_known_as_its_host,
          one_port_of_a_client_reaches_two_nodes, a_task_without_a_way_out_is_reached,
          a_udp_server_may_be_bound_to_its_address, tasks_answer_in_turn,
          a_service_without_tasks_refuses_at_once, a_udp_client_leaves_a_task_that_is_gone,
          a_client_that_waits_for_a_task_that_is_gone_is_told, a_client_by_ipv6_is_told_too,
          a_client_s_port_does_not_lead_to_a_task_of_a_removed_service,
          a_udp_client_from_before_is_led_too, a_program_keeps_its_port,
          a_published_port_is_held_until_it_is_withdrawn, the_port_of_the_managers_is_never_taken,
          a_port_goes_from_one_service_to_another,
          a_node_reaches_the_published_ports_of_a_task_alone, nobody_reaches_what_is_not_published,
          tasks_are_nothing_to_each_other, a_node_is_no_way_out_for_tasks,
          the_owner_s_firewall_has_its_say, what_was_deleted_comes_back,
          a_connection_from_before_the_rules_is_translated_once_they_exist,
          a_client_that_connects_while_a_port_is_being_published_gets_through,
          another_agent_goes_on_without_a_cut,
          a_sticky_service_keeps_a_client_with_one_task_through_every_node)
