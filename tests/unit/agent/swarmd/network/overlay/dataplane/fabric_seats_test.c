/* fabric_seats_test.c - a container that is attached leaves a network and comes to it again, also
 * at the wrong moments; and what it knew before a restart. */
#include "tests/unit/agent/swarmd/network/overlay/rig.h"

static void then_told(const char *part)
{
    loop_manual_run_deferred(loop);
    ck_assert_msg(strstr(buf_str(&story), part) != NULL, "%s", buf_str(&story));
}

static void part(bool *fired)
{
    overlay_part(overlay, "c1", id_of(1000), on_detached, fired);
}

static void join(struct attached *a)
{
    *a = (struct attached){0};
    overlay_join(overlay, "c1",
                 &(struct overlay_place){.network = id_of(1000), .address = 5, .ifname = "eth3"},
                 on_attached, a);
}

static void given_container_on_no_network(void)
{
    bool fired = false;
    given_container();
    n_left_services = 1;
    part(&fired);
    then_told("off 10.0.1.5; 1: no 10.0.1.2; ");
    ck_assert(fired);
    buf_done(&story);
}

static void on_lookup(void *arg, int n, const struct ip *ips)
{
    (void)ips;
    *(int *)arg = n;
}

static int lookup(const char *name)
{
    int n = -2;
    overlay_lookup(overlay, "c1", name, AF_INET, on_lookup, &n);
    loop_manual_run_deferred(loop);
    return n;
}

START_TEST(names_and_services_go_with_the_network_and_come_with_it)
{
    struct attached a;
    given_container_on_no_network();
    ck_assert_int_eq(lookup("web"), -1);
    join(&a);
    then_told("eth3 of c1 is 10.0.1.5/24; 1: 10.0.1.2 > 10.0.1.5 10.0.1.6; ");
    ck_assert(a.fired && a.rv == 0);
    ck_assert_int_eq(lookup("web"), 1);
    detach("c1");
    then_told("off 10.0.1.5; ");
    done();
}
END_TEST

START_TEST(a_join_that_the_kernel_refuses_leaves_nothing)
{
    struct attached a;
    given_container_on_no_network();
    refuses = true;
    join(&a);
    loop_manual_run_deferred(loop);
    ck_assert(a.fired && a.rv < 0);
    refuses = false;
    ck_assert_int_eq(lookup("web"), -1);
    join(&a);
    then_told("eth3 of c1");
    detach("c1");
    done();
}
END_TEST

START_TEST(a_container_that_ends_while_it_joins_takes_the_network_down)
{
    struct attached a;
    given_container_on_no_network();
    join(&a);
    detach("c1");
    ck_assert(a.fired && a.rv == ERR_CANCELED);
    then_told("off 10.0.1.5; ");
    done();
}
END_TEST

static void on_attached_to_none(void *arg, int rv, const struct overlay_interface *interfaces,
                                size_t n, int dns_udp_fd, int dns_tcp_fd, const struct err *e)
{
    (void)interfaces, (void)dns_udp_fd, (void)dns_tcp_fd, (void)e;
    *(bool *)arg = rv == 0 && n == 0;
}

/* Without its table it waits; with it the thread has it. */
START_TEST(a_network_may_go_while_the_container_is_being_taken_in)
{
    for (int has_table = 0; has_table < 2; has_table++) {
        CLEANUP(closep) int fd = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
        const struct overlay_container c = {
            .id = "c1",
            .netns_fd = fd,
            .places =
                &(struct overlay_place){.network = id_of(1000), .address = 5, .ifname = "eth1"},
            .n = 1,
            .was_connected = true,
            .dns_udp_fd = -1,
            .dns_tcp_fd = -1};
        bool is_attached = false, has_parted = false;
        if (has_table)
            take(FULL);
        else
            given();
        overlay_attach(overlay, &c, on_attached_to_none, &is_attached);
        part(&has_parted);
        loop_manual_run_deferred(loop);
        ck_assert(is_attached && has_parted);
        detach("c1");
    }
    done();
}
END_TEST

START_TEST(an_address_that_was_nobodys_before_a_restart_is_reached_when_it_is_somebodys)
{
    struct attached a;
    given();
    take(FULL);
    left_gone[0] = "10.0.1.6";
    left_gone[1] = "10.0.1.7";
    attach_again("c1", 5, &a);
    then_told("1: welcome 10.0.1.6; ");
    ck_assert_ptr_null(strstr(buf_str(&story), "welcome 10.0.1.7"));
    leader_task(&leader, 13, 1, THERE, 7);
    take(DIFFERENCE);
    then_told("1: welcome 10.0.1.7; ");
    detach("c1");
    done();
}
END_TEST

START_TEST(on_a_large_network_a_proxy_reaches_every_vip_without_a_lookup)
{
    struct attached proxy;
    given_container();
    for (unsigned i = 0; i < 120; i++)
        leader_service(&leader, 300 + i, "other", 100 + i);
    leader_task(&leader, 13, 300, HERE, 7);
    take(DIFFERENCE);
    loop_manual_run_deferred(loop);
    buf_done(&story);
    attach_one((struct overlay_container){.id = "c2", .needs_all_vips = true}, 7, &proxy);
    loop_manual_run_deferred(loop);
    ck_assert_ptr_nonnull(strstr(buf_str(&story), "2: 10.0.1.219 >; "));
    leader_service(&leader, 500, "later", 230);
    leader_task(&leader, 14, 500, THERE, 8);
    take(DIFFERENCE);
    loop_manual_run_deferred(loop);
    ck_assert_ptr_nonnull(strstr(buf_str(&story), "2: 10.0.1.230 > 10.0.1.8; "));
    ck_assert_ptr_null(strstr(buf_str(&story), "1: 10.0.1.230"));
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/dataplane/fabric_seats",
          names_and_services_go_with_the_network_and_come_with_it,
          a_join_that_the_kernel_refuses_leaves_nothing,
          a_container_that_ends_while_it_joins_takes_the_network_down,
          a_network_may_go_while_the_container_is_being_taken_in,
          an_address_that_was_nobodys_before_a_restart_is_reached_when_it_is_somebodys,
          on_a_large_network_a_proxy_reaches_every_vip_without_a_lookup)
