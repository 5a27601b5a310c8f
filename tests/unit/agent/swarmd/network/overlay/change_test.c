/* change_test.c - tests agent/swarmd/network/overlay/change.c: what becomes of changes that were on
 * their way when the network's last container went, and of one that takes long. */
#include "tests/lib/log_count.h"
#include "tests/unit/agent/swarmd/network/overlay/rig.h"

/* Its last task is over and the next one comes while the kernel is busy. */
START_TEST(what_was_on_its_way_for_a_forgotten_network_says_nothing_of_the_next)
{
    size_t n;
    bool detached = false;
    given_container();
    leader_task(&leader, 13, 1, THERE, 7);
    take(DIFFERENCE);
    overlay_detach(overlay, "c1", on_detached, &detached);
    take_gone();
    n_set = 0;
    Endpoints *m = leader_send(&leader, FULL);
    m->more = true; /* the rest is to come */
    ck_assert_int_eq(overlay_take(overlay, m, NULL), 0);
    loop_manual_run_deferred(loop);
    ck_assert(detached);
    ck_assert_uint_eq(n_set, 0);
    (void)overlay_endpoints(overlay, &n);
    ck_assert_uint_eq(n, 0);
    take(FULL);
    loop_manual_run_deferred(loop);
    ck_assert_uint_eq(set_version, leader.version);
    done();
}
END_TEST

START_TEST(what_is_refused_for_a_network_that_ends_here_keeps_nobody_waiting)
{
    struct attached a;
    bool detached = false;
    given_container();
    refuses = true;
    leader_serves(&leader, 12, false);
    take(DIFFERENCE);
    overlay_detach(overlay, "c1", on_detached, &detached);
    loop_manual_run_deferred(loop);
    refuses = false;
    ck_assert_uint_eq(set_version, leader.version); /* nothing leads anywhere */
    attach("c2", 5, &a);
    loop_manual_run_deferred(loop);
    leader_serves(&leader, 12, true);
    take(DIFFERENCE);
    loop_manual_run_deferred(loop);
    ck_assert_uint_eq(set_version, leader.version);
    done();
}
END_TEST

START_TEST(a_slow_kernel_is_told_of)
{
    given_container();
    stalls_ms = 1050;
    leader_task(&leader, 13, 1, THERE, 7);
    log_count_begin();
    take(DIFFERENCE);
    loop_manual_run_deferred(loop);
    ck_assert_uint_eq(log_count_end(), 1);
    stalls_ms = 0;
    ck_assert_uint_eq(set_version, leader.version);
    done();
}
END_TEST

START_TEST(a_detached_container_s_interface_gets_time_to_go_with_its_namespace)
{
    given_container();
    n_link_sweeps = 0;
    detach("c1");
    loop_manual_advance(loop, 900);
    ck_assert_uint_eq(n_link_sweeps, 0);
    loop_manual_advance(loop, 100);
    loop_manual_run_deferred(loop);
    ck_assert_uint_eq(n_link_sweeps, 1);
    done();
}
END_TEST

START_TEST(a_failed_attach_leaves_no_interface_for_later)
{
    struct attached a;
    given_container();
    n_link_sweeps = 0;
    refuses = true;
    attach("c2", 7, &a);
    loop_manual_run_deferred(loop);
    refuses = false;
    ck_assert(a.fired && a.rv < 0);
    ck_assert_uint_eq(n_link_sweeps, 1);
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/change", a_failed_attach_leaves_no_interface_for_later,
          a_detached_container_s_interface_gets_time_to_go_with_its_namespace,
          a_slow_kernel_is_told_of,
          what_was_on_its_way_for_a_forgotten_network_says_nothing_of_the_next,
          what_is_refused_for_a_network_that_ends_here_keeps_nobody_waiting)
