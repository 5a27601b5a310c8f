/* publish_test.c - tests agent/swarmd/network/overlay/dataplane/publish.c, with overlay.c,
 * change.c, fabric.c and wire.c where they speak of the ingress network. */
#include "tests/unit/agent/swarmd/network/overlay/rig.h"

static PortConfig http, *ports[] = {&http};

/* The service publishes 8080; this host and another let clients in. */
static void given_ingress(void)
{
    given();
    port_config__init(&http);
    http.published_port = 8080;
    http.target_port = 80;
    leader.network.ingress = true;
    leader.rows[1].s.ports = ports;
    leader.rows[1].s.n_ports = 1;
    leader_way_in(&leader, HERE, 9);
    leader_way_in(&leader, THERE, 10);
}

START_TEST(clients_are_let_in_where_no_container_is)
{
    given_ingress();
    take(FULL);
    then_story("up 4097 from 192.168.0.201; home is 10.0.1.9/24; "
               "publish 8080:80 > 10.0.1.5 10.0.1.6; ");
    ck_assert_uint_eq(n_rows, 2); /* the task there, and its node */
    ck_assert_uint_eq(set_version, 1);
    leader_serves(&leader, 12, false);
    take(DIFFERENCE);
    then_story("publish 8080:80 > 10.0.1.5; ");
    leader_remove(&leader, 12);
    leader_way_in(&leader, ELSEWHERE, 11);
    take(DIFFERENCE);
    then_story("node 10.0.1.11 at 192.168.0.203; publish 8080:80 > 10.0.1.5; "
               "clients of 10.0.1.6 reset; no row 10.0.1.6; ");
    leader_remove(&leader, 1);
    take(DIFFERENCE);
    then_story("publish nothing; ");

    Endpoints gone = ENDPOINTS__INIT;
    gone.network_id = leader.m.network_id;
    gone.gone = true;
    ck_assert_int_eq(overlay_take(overlay, &gone, NULL), 0);
    then_story("down 4097; publish no more; no flows to 10.0.1.0/24; ");
    done();
}
END_TEST

START_TEST(clients_of_a_lost_host_are_told)
{
    given_ingress();
    take(FULL);
    loop_manual_run_deferred(loop);
    buf_done(&story);
    leader_serves(&leader, 12, false);
    leader.rows[THERE].n.lost = true;
    leader.rows[THERE].changed = true;
    take(DIFFERENCE);
    then_story("publish 8080:80 > 10.0.1.5; clients of 10.0.1.6 reset; ");
    done();
}
END_TEST

START_TEST(clients_of_a_task_whose_address_goes_to_a_node_are_told)
{
    given_ingress();
    take(FULL);
    loop_manual_run_deferred(loop);
    leader_remove(&leader, 12);
    leader_way_in(&leader, ELSEWHERE, 6);
    take(FULL);
    loop_manual_run_deferred(loop);
    ck_assert_ptr_nonnull(strstr(buf_str(&story), "clients of 10.0.1.6 reset"));
    done();
}
END_TEST

START_TEST(clients_hear_of_many_tasks_that_end_together)
{
    given_ingress();
    for (unsigned i = 0; i < 5; i++)
        leader_task(&leader, 20 + i, 1, THERE, 20 + i);
    take(FULL);
    loop_manual_run_deferred(loop);
    for (unsigned i = 0; i < 5; i++) {
        leader_remove(&leader, 20 + i);
        take(DIFFERENCE);
    }
    loop_manual_run_deferred(loop);
    ck_assert_ptr_nonnull(strstr(buf_str(&story), "clients of 10.0.1.24 reset"));
    ck_assert_uint_le(n_settled, 2); /* of the first, and of those that came meanwhile */
    done();
}
END_TEST

START_TEST(what_was_put_off_is_done_without_another_change)
{
    given_ingress();
    leader_task(&leader, 20, 1, THERE, 20);
    take(FULL);
    settle_wait_ms = 500;
    leader_remove(&leader, 20);
    take(DIFFERENCE);
    loop_manual_run_deferred(loop);
    ck_assert_uint_eq(n_settled, 0);
    settle_wait_ms = 0;
    loop_manual_advance(loop, 500);
    ck_assert_uint_eq(n_settled, 1);
    done();
}
END_TEST

/* Another node may have its host's address by now, or the host another one. */
START_TEST(a_lost_node_s_tasks_are_known_by_the_node)
{
    given_ingress();
    leader_way_in(&leader, ELSEWHERE, 11);
    leader_task(&leader, 13, 1, ELSEWHERE, 7);
    leader.rows[13].host[3] = THERE;
    take(FULL);
    loop_manual_run_deferred(loop);
    buf_done(&story);
    leader.rows[THERE].n.lost = true;
    leader.rows[THERE].changed = true;
    take(DIFFERENCE);
    then_story("clients of 10.0.1.6 reset; ");
    done();
}
END_TEST

START_TEST(a_task_is_reached_at_what_is_published_of_it)
{
    struct attached a;
    given_ingress();
    leader_remove(&leader, HERE);
    attach("c1", 5, &a);
    take(FULL);
    loop_manual_run_deferred(loop);
    buf_done(&story);
    http.target_port = 81;
    leader.rows[1].changed = true;
    take(DIFFERENCE);
    then_story("answers by eth1 at 81; ");
    leader_serves(&leader, 11, false);
    take(DIFFERENCE);
    then_story("");
    done();
}
END_TEST

START_TEST(a_task_whose_service_was_removed_keeps_its_ports_until_it_ends)
{
    struct attached a;
    given_ingress();
    take(FULL);
    attach("c1", 5, &a);
    loop_manual_run_deferred(loop);
    leader_remove(&leader, 1);
    take(DIFFERENCE);
    loop_manual_run_deferred(loop);
    buf_done(&story);
    loop_manual_advance(loop, 30000); /* the check */
    then_story("eth1 of c1 is 10.0.1.5/24; ");
    detach("c1");
    done();
}
END_TEST

START_TEST(a_host_by_another_version_of_ip_breaks_nothing)
{
    uint8_t host[16] = {0xfd, [15] = 2};
    given_ingress();
    leader.rows[12].t.host = (ProtobufCBinaryData){16, host};
    take(FULL);
    then_story("up 4097 from 192.168.0.201; home is 10.0.1.9/24; publish 8080:80 > 10.0.1.5; ");
    ck_assert_uint_eq(n_rows, 1); /* its node's */
    ck_assert_uint_eq(set_version, 1);
    leader_remove(&leader, 12);
    take(DIFFERENCE);
    then_story("publish 8080:80 > 10.0.1.5; clients of 10.0.1.6 reset; ");
    ck_assert_uint_eq(set_version, 2);
    done();
}
END_TEST

START_TEST(a_task_that_is_published_answers_by_the_node_that_was_asked)
{
    struct attached a;
    given_ingress();
    attach("c1", 5, &a);
    take(FULL);
    then_story(
        "up 4097 from 192.168.0.201; home is 10.0.1.9/24; "
        "publish 8080:80 > 10.0.1.5 10.0.1.6; eth1 of c1 is 10.0.1.5/24; answers by eth1 at 80; ");
    overlay_look_again(overlay, "c1"); /* it has an eth0 now */
    then_story("eth1 of c1 is 10.0.1.5/24; answers by eth1 at 80; ");
    ck_assert(!overlay_is_internal(overlay, "c1"));
    detach("c1");
    then_story("off 10.0.1.5; "); /* and clients are let in still */
    done();
}
END_TEST

START_TEST(a_node_that_begins_to_let_clients_in_has_tasks_already)
{
    struct attached a;
    given_ingress();
    leader_remove(&leader, HERE);
    attach("c1", 5, &a);
    take(FULL);
    then_story("up 4097 from 192.168.0.201; eth1 of c1 is 10.0.1.5/24; answers by eth1 at 80; ");
    leader_way_in(&leader, HERE, 9);
    take(DIFFERENCE);
    then_story(
        "eth1 of c1 is 10.0.1.5/24; answers by eth1 at 80; publish 8080:80 > 10.0.1.5 10.0.1.6; ");
    done();
}
END_TEST

START_TEST(swarmd_lets_clients_in_again_without_a_manager)
{
    given_ingress();
    take(FULL);
    loop_manual_run_deferred(loop);
    close_overlay();
    buf_done(&story);
    open_overlay();
    then_story("up 4097 from 192.168.0.201; home is 10.0.1.9/24; "
               "publish 8080:80 > 10.0.1.5 10.0.1.6; ");
    has_lost = true;
    loop_manual_advance(loop, 30000);
    then_story("publish 8080:80 > 10.0.1.5 10.0.1.6; ");
    done();
}
END_TEST

/* The kernel has a task at 10.0.1.7, in c1, of which the disk knows nothing. */
static void given_older_disk(void)
{
    struct attached a;
    given_ingress();
    take(FULL);
    loop_manual_run_deferred(loop);
    close_overlay();
    buf_done(&story);
    leads_to_others = true;
    open_overlay();
    attach_again("c1", 7, &a);
    then_story("up 4097 from 192.168.0.201; home is 10.0.1.9/24; eth1 of c1 is 10.0.1.7/24; "
               "answers by eth1 or as before; ");
    size_t n;
    ck_assert_uint_eq(overlay_endpoints(overlay, &n)[0]->version, 0); /* it wants to hear all */
}

START_TEST(a_kernel_that_knows_more_than_the_disk_leads_on_until_the_leader_speaks)
{
    given_older_disk();
    leader_task(&leader, 13, 1, HERE, 7);
    leader_remove(&leader, 12);
    take(DIFFERENCE);
    loop_manual_run_deferred(loop);
    ck_assert_ptr_nonnull(strstr(buf_str(&story), "answers by eth1 at 80; publish 8080:80 > "
                                                  "10.0.1.5 10.0.1.7; clients of 10.0.1.6 reset"));
    done();
}
END_TEST

/* Its service may have got other ports in the same update. */
START_TEST(a_container_that_the_older_disk_knows_keeps_its_ports_until_the_leader_speaks)
{
    struct attached a;
    given_older_disk();
    attach_again("c2", 5, &a);
    then_story("eth1 of c2 is 10.0.1.5/24; answers by eth1 at 80 or as before; ");
    leader_serves(&leader, 12, false);
    take(DIFFERENCE); /* the disk's ports after all: what was kept need not be those */
    loop_manual_run_deferred(loop);
    ck_assert_ptr_nonnull(strstr(buf_str(&story), "answers by eth1 at 80; "));
    done();
}
END_TEST

START_TEST(a_part_of_a_difference_is_not_the_leader_s_word_yet)
{
    given_older_disk();
    leader_task(&leader, 13, 1, HERE, 7);
    Endpoints *m = leader_send(&leader, DIFFERENCE);
    m->more = true;
    ck_assert_int_eq(overlay_take(overlay, m, NULL), 0);
    loop_manual_run_deferred(loop);
    ck_assert_ptr_null(strstr(buf_str(&story), "publish"));
    leader_remove(&leader, 12);
    take(DIFFERENCE);
    loop_manual_run_deferred(loop);
    ck_assert_ptr_nonnull(strstr(buf_str(&story), "publish 8080:80 > 10.0.1.5 10.0.1.7; "));
    done();
}
END_TEST

START_TEST(without_a_leader_the_disk_s_ports_count_within_a_minute)
{
    given_older_disk();
    loop_manual_advance(loop, 60000);
    ck_assert_ptr_nonnull(strstr(buf_str(&story), "publish 8080:80 > 10.0.1.5 10.0.1.6; "));
    done();
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/dataplane/publish",
          clients_are_let_in_where_no_container_is,
          a_kernel_that_knows_more_than_the_disk_leads_on_until_the_leader_speaks,
          a_container_that_the_older_disk_knows_keeps_its_ports_until_the_leader_speaks,
          a_part_of_a_difference_is_not_the_leader_s_word_yet,
          without_a_leader_the_disk_s_ports_count_within_a_minute, clients_of_a_lost_host_are_told,
          clients_of_a_task_whose_address_goes_to_a_node_are_told,
          clients_hear_of_many_tasks_that_end_together,
          what_was_put_off_is_done_without_another_change,
          a_lost_node_s_tasks_are_known_by_the_node, a_task_is_reached_at_what_is_published_of_it,
          a_task_whose_service_was_removed_keeps_its_ports_until_it_ends,
          a_host_by_another_version_of_ip_breaks_nothing,
          a_task_that_is_published_answers_by_the_node_that_was_asked,
          a_node_that_begins_to_let_clients_in_has_tasks_already,
          swarmd_lets_clients_in_again_without_a_manager)
