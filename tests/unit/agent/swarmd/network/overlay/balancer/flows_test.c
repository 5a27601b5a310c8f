/* flows_test.c - tests agent/swarmd/network/overlay/balancer/flows.c through the balancer: what
 * becomes of flows when tasks go. Needs root. */
#include "tests/unit/agent/swarmd/network/overlay/service.h"

#include "agent/swarmd/network/netlink/conntrack.h"
#include "tests/lib/unit.h"

START_TEST(flows_stay_where_they_are_when_tasks_change)
{
    struct story s;
    char got[8];
    begin(&s);
    for (int f = 0; f < 2; f++) {
        int here, there, udp;
        SET(s.b, VIP, 1);
        ck_assert_int_eq(call_service(&s, s.client, f, &here, &there), 0);
        ck_assert_int_eq(dial(&s.boxes, s.client, SOCK_DGRAM, vip(f), PORT, &udp), 0);
        ck_assert_int_eq(say(&s, f, udp), 0);

        SET(s.b, VIP, 2, 3);
        ck_assert_int_ne(call_and_hang_up(&s, f), 0);
        ck_assert_int_eq(send(here, "still", 5, 0), 5);
        ck_assert_int_eq(recv(there, got, sizeof(got), 0), 5);
        ck_assert_int_eq(say(&s, f, udp), 0);
        task_dies(s.b, 2); /* another one */
        ck_assert_int_eq(send(there, "yes", 3, 0), 3);
        ck_assert_int_eq(recv(here, got, sizeof(got), 0), 3);
        ck_assert_int_eq(say(&s, f, udp), 0);
        close(here);
        close(there);
        close(udp);
    }
    end(&s);
}
END_TEST

START_TEST(a_udp_client_gets_another_task_when_his_is_gone)
{
    struct story s;
    begin(&s);
    for (int f = 0; f < 2; f++) {
        int fd;
        SET(s.b, VIP, 1);
        ck_assert_int_eq(dial(&s.boxes, s.client, SOCK_DGRAM, vip(f), PORT, &fd), 0);
        ck_assert_int_eq(say(&s, f, fd), 0);
        SET(s.b, VIP, 2);
        task_dies(s.b, 1);
        ck_assert_int_eq(say(&s, f, fd), 1);
        close(fd);
        task_is_born(s.b, 1);
    }
    end(&s);
}
END_TEST

START_TEST(who_reads_from_a_task_that_is_gone_hears_of_it)
{
    struct story s;
    char got[8];
    begin(&s);
    for (int f = 0; f < 2; f++) {
        int through_vip, direct, there[2];
        SET(s.b, VIP, 1);
        call_service(&s, s.client, f, &through_vip, &there[0]);
        ck_assert_int_eq(
            dial(&s.boxes, s.client, SOCK_STREAM, address(families[f], 1), PORT, &direct), 0);
        there[1] = accept(s.tcp[f][0], NULL, NULL);
        SET(s.b, VIP, 2);
        task_dies(s.b, 1);
        ck_assert_int_eq(recv(through_vip, got, sizeof(got), 0), -1);
        ck_assert_int_eq(errno, ECONNABORTED);
        ck_assert_int_eq(recv(direct, got, sizeof(got), 0), -1);
        ck_assert_int_eq(errno, ECONNABORTED);
        task_is_born(s.b, 1);
    }
    end(&s);
}
END_TEST

static bool is_tcp(void *arg, const struct conntrack_flow *f)
{
    (void)arg;
    return f->proto == IPPROTO_TCP;
}

START_TEST(who_writes_is_reset_also_where_the_kernel_cannot_end_sockets)
{
    struct story s;
    char got[8];
    begin(&s);
    struct conntrack *c = NULL;
    enter(s.client);
    ck_assert_int_eq(conntrack_open(&c, NULL), 0);
    enter(s.boxes.lab.host_ns);
    for (int f = 0; f < 2; f++) {
        int here, there;
        SET(s.b, VIP, 1);
        call_service(&s, s.client, f, &here, &there);
        if (f == 0) /* once to another task, once to nobody */
            SET(s.b, VIP, 2);
        else
            SET(s.b, VIP);
        ck_assert_int_eq(conntrack_forget(c, AF_UNSPEC, is_tcp, NULL, NULL), 0);
        ck_assert_int_eq(send(here, "hello", 5, 0), 5);
        ck_assert_int_eq(recv(here, got, sizeof(got), 0), -1);
        ck_assert_int_eq(errno, ECONNRESET);
    }
    conntrack_free(c);
    end(&s);
}
END_TEST

START_TEST(a_server_does_not_keep_clients_that_are_gone)
{
    struct story s;
    char got[8];
    int here, there;
    begin(&s);
    struct balancer *b = open_balancer(&s, s.tasks[0], 0);
    ck_assert_int_eq(dial(&s.boxes, s.client, SOCK_STREAM, address(AF_INET, 1), PORT, &here), 0);
    there = accept(s.tcp[0][0], NULL, NULL);
    task_dies(b, CLIENT);
    ck_assert_int_eq(recv(there, got, sizeof(got), 0), -1);
    ck_assert_int_eq(errno, ECONNABORTED);
    /* the others are served on */
    ck_assert_int_eq(dial(&s.boxes, s.tasks[1], SOCK_STREAM, address(AF_INET, 1), PORT, &here), 0);
    balancer_free(b);
    end(&s);
}
END_TEST

START_TEST(who_is_still_connecting_to_a_dead_host_gets_another_task)
{
    struct story s;
    struct rtnl *r = NULL;
    struct rtnl_link eth;
    struct sockaddr_storage sa;
    begin(&s);
    /* nobody has 10.0.1.99, but its MAC is known, as that of a task on a host that just died */
    enter(s.client);
    ck_assert_int_eq(rtnl_open(&r, NULL), 0);
    ck_assert_int_eq(rtnl_link_find(r, "eth1", &eth, NULL), 0);
    ck_assert_int_eq(rtnl_neighbour_set(r, eth.index, ip_from_v4(ip("10.0.1.99")),
                                        (const uint8_t[6]){2, 0, 0, 0, 1, 99}, NULL),
                     0);
    rtnl_free(r);
    enter(s.boxes.lab.host_ns);
    SET(s.b, VIP, 99);
    int fd = open_in(&s.boxes, s.client, AF_INET, SOCK_STREAM | SOCK_NONBLOCK);
    socklen_t len = ip_to_sockaddr(vip(0), PORT, &sa);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, len), -1);
    ck_assert_int_eq(errno, EINPROGRESS);
    SET(s.b, VIP, 3);
    task_dies(s.b, 99);
    /* TCP asks again after a second */
    ck_assert_int_eq(first_readable(s.tcp[0], 3, BOXES_WAIT_MS), 2);
    close(fd);
    end(&s);
}
END_TEST

START_TEST(an_address_that_is_nobodys_refuses_until_it_is_somebodys)
{
    struct story s;
    int fd;
    begin(&s);
    for (int f = 0; f < 2; f++) {
        struct ip first = address(families[f], 1);
        task_dies(s.b, 1);
        task_dies(s.b, 1);
        ck_assert_int_eq(dial(&s.boxes, s.client, SOCK_STREAM, first, PORT, &fd), ECONNREFUSED);
        ck_assert_int_eq(udp_error(&s, first), ECONNREFUSED);
        task_is_born(s.b, 1);
        task_is_born(s.b, 1);
        ck_assert_int_eq(dial(&s.boxes, s.client, SOCK_STREAM, first, PORT, &fd), 0);
        close(accept(s.tcp[f][0], NULL, NULL));
        close(fd);
    }
    /* and if it is a service's next */
    task_dies(s.b, VIP);
    SET(s.b, VIP, 1);
    ck_assert_int_eq(call_and_hang_up(&s, 0), 0);
    task_is_born(s.b, VIP);
    ck_assert_int_eq(call_and_hang_up(&s, 1), 0);
    end(&s);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/balancer/flows",
          flows_stay_where_they_are_when_tasks_change,
          a_udp_client_gets_another_task_when_his_is_gone,
          who_reads_from_a_task_that_is_gone_hears_of_it,
          who_writes_is_reset_also_where_the_kernel_cannot_end_sockets,
          a_server_does_not_keep_clients_that_are_gone,
          who_is_still_connecting_to_a_dead_host_gets_another_task,
          an_address_that_is_nobodys_refuses_until_it_is_somebodys)
