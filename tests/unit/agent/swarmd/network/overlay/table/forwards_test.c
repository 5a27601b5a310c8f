/* forwards_test.c - tests agent/swarmd/network/overlay/table/forwards.c, and what the containers
 * get of it. */
#include "tests/unit/agent/swarmd/network/overlay/rig.h"

#include "agent/swarmd/network/overlay/table/forwards.h"
#include "agent/swarmd/network/overlay/table/table.h"

/* c1 (10.0.1.5) is a proxy; "web" has no VIP, and tasks at .6 and .7 on another host. */
static void given_proxy(void)
{
    struct attached a;
    given();
    leader_service(&leader, 1, "proxy", 0);
    leader_service(&leader, 2, "web", 0);
    leader_task(&leader, 12, 2, THERE, 6);
    leader_task(&leader, 13, 2, THERE, 7);
    take(FULL);
    attach("c1", 5, &a);
    loop_manual_run_deferred(loop);
    buf_done(&story);
}

static void withdraw(unsigned task)
{
    leader_serves(&leader, task, false);
    leader.rows[task].t.withdrawn = true;
}

static void hold(uint32_t *addresses, size_t n)
{
    leader.rows[2].s.withdrawn = addresses;
    leader.rows[2].s.n_withdrawn = n;
    leader.rows[2].changed = true;
}

static void then_change_has(const char *wanted, const char *unwanted)
{
    take(DIFFERENCE);
    loop_manual_run_deferred(loop);
    ck_assert_msg(strstr(buf_str(&story), wanted) != NULL, "%s", buf_str(&story));
    ck_assert_msg(strstr(buf_str(&story), unwanted) == NULL, "%s", buf_str(&story));
    buf_done(&story);
}

START_TEST(an_address_is_forwarded_without_a_gap_until_it_is_released)
{
    uint32_t held[] = {6};
    given_proxy();
    withdraw(12);
    then_change_has("1: 10.0.1.6 > 10.0.1.7; ", "reset");
    leader_remove(&leader, 12);
    hold(held, 1);
    then_change_has("1: reset 10.0.1.6; ", "no 10.0.1.6");
    leader_task(&leader, 14, 2, THERE, 8);
    withdraw(13);
    then_change_has("1: 10.0.1.6 > 10.0.1.8; 1: 10.0.1.7 > 10.0.1.8; ", "no ");
    hold(NULL, 0);
    then_change_has("1: no 10.0.1.6; 1: reset 10.0.1.6; ", "10.0.1.7");
    done();
}
END_TEST

START_TEST(an_address_that_is_taken_early_belongs_to_its_new_owner)
{
    uint32_t held[] = {20, 21};
    given_proxy();
    withdraw(13);
    hold(held, 2);
    then_change_has("1: 10.0.1.21 > 10.0.1.6; ", "no ");
    leader_task(&leader, 15, 1, HERE, 20)->serving = false;
    hold(held + 1, 1);
    then_change_has("1: no 10.0.1.20; ", "reset");
    leader_service(&leader, 3, "db", 21);
    hold(NULL, 0);
    then_change_has("1: no 10.0.1.21; 1: 10.0.1.21 >; ", "reset");
    done();
}
END_TEST

START_TEST(connections_wait_only_while_a_task_is_on_its_way)
{
    given_proxy();
    withdraw(12);
    withdraw(13);
    then_change_has("", "10.0.1.6");
    leader_task(&leader, 14, 2, THERE, 8)->serving = false;
    then_change_has("1: 10.0.1.6 >; ", "10.0.1.8 >");
    leader_remove(&leader, 14);
    then_change_has("1: no 10.0.1.6; ", "reset 10.0.1.6");
    done();
}
END_TEST

START_TEST(every_container_of_a_large_network_has_the_forwards)
{
    given_proxy();
    for (unsigned i = 0; i < 120; i++)
        leader_service(&leader, 300 + i, "other", 100 + i);
    then_change_has("", ">");
    withdraw(12);
    then_change_has("1: 10.0.1.6 > 10.0.1.7; ", "no ");
    done();
}
END_TEST

START_TEST(a_restarted_swarmd_keeps_the_forwards_that_count_and_removes_the_others)
{
    struct attached a;
    given_proxy();
    withdraw(12);
    then_change_has("1: 10.0.1.6 > 10.0.1.7; ", "no ");
    close_overlay();
    open_overlay();
    left_services[0] = "10.0.1.6";
    left_services[1] = "10.0.1.99";
    n_left_services = 2;
    attach_again("c1", 5, &a);
    loop_manual_run_deferred(loop);
    then_change_has("no 10.0.1.99; ", "no 10.0.1.6");
    done();
}
END_TEST

static void read_forwards(struct forwards *ret)
{
    struct table *t = table_new(id_of(1000));
    struct table_change c;
    ck_assert_int_eq(table_take(t, leader_send(&leader, FULL), &c, NULL), 0);
    forwards_of_rows(ret, &t->rows, id_of(HERE), AF_INET);
    table_change_done(&c);
    table_free(t);
}

START_TEST(the_forwards_of_a_large_service_are_spread_and_a_task_changes_few)
{
    uint32_t held[100];
    struct forwards before, after;
    struct numbers targets = {0}, changed = {0};
    leader_init(&leader);
    leader_service(&leader, 2, "web", 0);
    for (uint32_t i = 0; i < 100; i++) {
        leader_task(&leader, 300 + i, 2, THERE, 2 + i);
        held[i] = 120 + i;
    }
    hold(held, 100);
    read_forwards(&before);
    ck_assert_uint_eq(before.n, 100);
    for (size_t i = 0; i < before.n; i++) {
        ck_assert_uint_eq(before.v[i].n_targets, FORWARD_TARGETS_MAX);
        for (size_t k = 0; k < FORWARD_TARGETS_MAX; k++)
            (void)numbers_add(&targets, before.v[i].targets[k]);
    }
    ck_assert_uint_ge(targets.n, 90);
    leader_remove(&leader, 350);
    read_forwards(&after);
    forwards_compare(&before, &after, &changed);
    ck_assert(changed.n > 0 && changed.n < 25);
    forwards_done(&before);
    forwards_done(&after);
    numbers_done(&targets);
    numbers_done(&changed);
}
END_TEST

START_TEST(a_task_without_a_share_of_the_traffic_is_no_target)
{
    struct forwards f;
    leader_init(&leader);
    leader_service(&leader, 2, "web", 0)->shared_spec = 9; /* blue-green, at 0% */
    leader_task(&leader, 11, 2, HERE, 5);
    leader_task(&leader, 12, 2, THERE, 6);
    leader_task(&leader, 13, 2, THERE, 7)->spec_version = 9;
    withdraw(12);
    read_forwards(&f);
    ck_assert_uint_eq(f.n, 1);
    ck_assert_uint_eq(f.v[0].n_targets, 1);
    ck_assert_uint_eq(f.v[0].targets[0], 5);
    ck_assert(numbers_has(&f.v[0].exempt, 5));
    forwards_done(&f);
}
END_TEST

START_TEST(a_withdrawn_address_outside_the_network_is_refused)
{
    uint32_t held[] = {256};
    struct err e = {0};
    given_proxy();
    hold(held, 1);
    ck_assert_int_eq(overlay_take(overlay, leader_send(&leader, DIFFERENCE), &e), ERR_CORRUPT);
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/table/forwards",
          an_address_is_forwarded_without_a_gap_until_it_is_released,
          an_address_that_is_taken_early_belongs_to_its_new_owner,
          connections_wait_only_while_a_task_is_on_its_way,
          every_container_of_a_large_network_has_the_forwards,
          a_restarted_swarmd_keeps_the_forwards_that_count_and_removes_the_others,
          the_forwards_of_a_large_service_are_spread_and_a_task_changes_few,
          a_task_without_a_share_of_the_traffic_is_no_target,
          a_withdrawn_address_outside_the_network_is_refused)
