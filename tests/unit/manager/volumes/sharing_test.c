/* sharing_test.c - services, replicas and jobs that use one volume name. */
#include "manager/volumes/moves.h"
#include "tests/unit/manager/volumes/rig.h"

#define DRAIN NODE_SPEC__AVAILABILITY__DRAIN

static ServiceSpec *user(const char *service, uint64_t replicas, const char *volume)
{
    return with_volume(given_spec(service, replicas), volume);
}

START_TEST(new_services_leave_a_node_that_rejects_them_together)
{
    for (int is_late = 0; is_late <= 1; is_late++) {
        struct rig *r = rig_new();
        r->rejects_on = "a";
        r->rejects_late = is_late;
        given_service_of(r->g, database());
        deploy(r, user("backup", 1, "data"));
        given_availability(r->g, "a", NODE_SPEC__AVAILABILITY__PAUSE);
        run_for(r, 1000);
        ck_assert_str_eq(nodes_of(r, "db"), "b");
        ck_assert_str_eq(nodes_of(r, "backup"), "b");
        rig_free(r);
    }
}
END_TEST

START_TEST(a_rejected_task_waits_to_see_whether_the_other_user_starts)
{
    for (int is_rejected = 0; is_rejected <= 1; is_rejected++) {
        struct rig *r = rig_new();
        r->rejects_on = "a";
        r->pulling = "db";
        given_service_of(r->g, database());
        given_wait(r->g, 50);
        deploy(r, user("backup", 1, "data"));
        ck_assert_str_eq(nodes_of(r, "backup"), "-");
        assert_contains(error_of(r, "backup"), "which also uses volume data");
        if (is_rejected)
            given_availability(r->g, "a", NODE_SPEC__AVAILABILITY__PAUSE);
        else
            r->rejects_on = NULL;
        r->pulling = NULL;
        run_for(r, 6000);
        ck_assert_str_eq(nodes_of(r, "db"), is_rejected ? "b" : "a");
        ck_assert_str_eq(nodes_of(r, "backup"), is_rejected ? "b" : "a");
        rig_free(r);
    }
}
END_TEST

START_TEST(rejections_do_not_separate_a_service_from_existing_data)
{
    struct rig *r = rig_new();
    (void)volume_host_create(&r->hosts, host(r, "a"), "data");
    r->rejects_on = "a";
    run_for(r, 100);
    given_service_of(r->g, database());
    deploy(r, user("backup", 1, "data"));
    ck_assert_ptr_null(volume_host_find(host(r, "b"), "data"));
    ck_assert_ptr_null(volume_host_find(host(r, "c"), "data"));
    rig_free(r);
}
END_TEST

START_TEST(a_canary_on_another_node_moves_a_shared_volume_once)
{
    struct rig *r = rig_new();
    deploy(r, with_constraint(user("web", 2, "data"), "node.hostname==a"));
    deploy(r, with_step(with_constraint(user("web", 2, "data"), "node.hostname==b"), 50));
    run_for(r, 1000);
    for (int i = 0; i < 40; i++) {
        run_for(r, 50);
        ck_assert_ptr_null(volume_host_find(host(r, "a"), "data"));
        ck_assert(!volume_is_arriving_at(volume_record(r->g->store, "data"), host(r, "a")->node));
    }
    assert_contains(nodes_of(r, "web"), "b");
    then_moved(r, "data", "a", "b");
    rig_free(r);
}
END_TEST

START_TEST(a_finished_backup_job_follows_its_database_after_a_release)
{
    struct rig *r = rig_new();
    deploy(r, database());
    deploy(r, as_job(user("backup", 0, "data"), 1, 1));
    complete(r, "backup");
    set_state(r, "a", NODE__STATE__DOWN);
    release_slot(r, "data", "db");
    set_state(r, "a", NODE__STATE__READY);
    deploy(r, as_job(user("backup", 0, "data"), 1, 1));
    ck_assert_str_eq(nodes_of(r, "db"), "b");
    ck_assert_str_eq(nodes_of(r, "backup"), "b");
    rig_free(r);
}
END_TEST

UNIT_MAIN("manager/volumes/sharing", new_services_leave_a_node_that_rejects_them_together,
          a_rejected_task_waits_to_see_whether_the_other_user_starts,
          rejections_do_not_separate_a_service_from_existing_data,
          a_canary_on_another_node_moves_a_shared_volume_once,
          a_finished_backup_job_follows_its_database_after_a_release)
