/* volume_actions_test.c - `swarm volume release` while no task runs on the volume. */
#include "manager/volumes/state/volume_edit.h"
#include "manager/volumes/state/volume_reports.h"
#include "tests/unit/manager/api/two_managers.h"

/* A ready node that reports the volume "data". */
static struct id add_holder(struct world *w, struct volume_reports *reports)
{
    struct id id = id_new(w->loop);
    NodeSpec spec = NODE_SPEC__INIT;
    Node n = NODE__INIT;
    n.id = (ProtobufCBinaryData){ID_BYTES, id.b};
    n.spec = &spec;
    n.state = NODE__STATE__READY;
    Change *c = change_new(loop_wall_ns(w->loop));
    change_put_node(c, message_copy(&n.base));
    store_update(w->store, c, NULL, NULL);
    uv_run(&w->uv, UV_RUN_NOWAIT);

    NodeVolume volume = NODE_VOLUME__INIT, *list = &volume;
    VolumeReport report = VOLUME_REPORT__INIT;
    uint8_t packed[64];
    volume.name = (char *)"data";
    report.volumes = &list;
    report.n_volumes = 1;
    ck_assert(
        volume_reports_take_volumes(reports, id, packed, volume_report__pack(&report, packed)));
    return id;
}

static void add_claim(struct world *w, uint64_t slot, struct id node)
{
    struct volume_edits edits;
    volume_edits_init(&edits, w->store, w->loop);
    (void)volume_edit_claim(&edits, "data", "db", slot, node);
    Change *c = change_new(loop_wall_ns(w->loop));
    volume_edits_commit(&edits, c);
    volume_edits_done(&edits);
    store_update(w->store, c, NULL, NULL);
    while (volume_claim_of(volume_record(w->store, "data"), "db", slot) == NULL)
        uv_run(&w->uv, UV_RUN_NOWAIT);
}

static void release_to(struct world *w, struct id node)
{
    CLEANUP(freep)
    char *target = xasprintf("/swarm.v1/volumes/data/release?to=%s", id_text(node).s);
    ask(w, 0, "POST", target, NULL);
}

START_TEST(slots_without_a_task_are_switched_to_the_other_copy)
{
    struct world *w = given_two_managers();
    struct volume_reports *reports = volume_reports_new();
    w->reports = reports;
    struct id old = add_holder(w, reports), restored = add_holder(w, reports);
    add_claim(w, 1, old);
    release_to(w, restored);
    ck_assert_int_eq(w->status, 204);
    const VolumeRecord *r = volume_record(w->store, "data");
    ck_assert(volume_claim_binds_to(volume_claim_of(r, "db", 1), restored));
    ck_assert_int_eq(volume_copy_on(r, old)->state, VOLUME_COPY__STATE__ABANDONED);

    add_claim(w, 2, add_holder(w, reports));
    release_to(w, old);
    ck_assert_int_eq(w->status, 400);
    ck_assert_ptr_nonnull(strstr(buf_str(&w->body), "choose one with --from"));
    done(w);
    volume_reports_free(reports);
}
END_TEST

START_TEST(a_left_over_standby_does_not_replace_a_restored_volume)
{
    struct world *w = given_two_managers();
    struct volume_reports *reports = volume_reports_new();
    w->reports = reports;
    struct id removed = id_new(w->loop), node = add_holder(w, reports);
    add_claim(w, 1, removed);
    NodeStandby row = NODE_STANDBY__INIT, *rows = &row;
    row.id = (ProtobufCBinaryData){ID_BYTES, removed.b};
    row.volume = (char *)"data";
    row.taken_ns = 1;
    VolumeReport report = *volume_reports_of(reports, node);
    report.standbys = &rows;
    report.n_standbys = 1;
    CLEANUP(buf_done) struct buf packed = {0};
    message_pack(&report.base, &packed);
    ck_assert(volume_reports_take_volumes(reports, node, packed.data, packed.len));

    release_to(w, node);
    ck_assert_int_eq(w->status, 204);
    const VolumeRecord *r = volume_record(w->store, "data");
    ck_assert(volume_claim_binds_to(volume_claim_of(r, "db", 1), node));
    ck_assert_uint_eq(volume_copy_on(r, node)->promotes.len, 0);
    done(w);
    volume_reports_free(reports);
}
END_TEST

/* As right after an update, which has replaced the task that waited. */
START_TEST(a_task_that_the_scheduler_has_not_seen_yet_waits_for_its_lost_volume)
{
    struct world *w = given_two_managers();
    struct volume_reports *reports = volume_reports_new();
    w->reports = reports;
    ask(w, 0, "POST", "/services/create",
        "{\"Name\":\"db\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"i\",\"Mounts\":"
        "[{\"Type\":\"volume\",\"Source\":\"data\",\"Target\":\"/data\"}]}}}");
    ck_assert_int_eq(w->status, 201);
    Change *c = change_new(loop_wall_ns(w->loop));
    change_create_task(c, &(struct new_task){.id = id_new(w->loop),
                                             .service_id = store_service_named(w->store, "db")->id,
                                             .slot = 1,
                                             .state = TASK_STATE__NEW,
                                             .desired = TASK_STATE__RUNNING});
    store_update(w->store, c, NULL, NULL);
    const struct id removed = id_new(w->loop);
    add_claim(w, 1, removed);
    ask(w, 0, "POST", "/swarm.v1/volumes/data/release?empty=1", NULL);
    ck_assert_msg(w->status == 204, "%s", buf_str(&w->body));
    const VolumeClaim *claim = volume_claim_of(volume_record(w->store, "data"), "db", 1);
    ck_assert(claim == NULL || !volume_claim_binds_to(claim, removed));
    done(w);
    volume_reports_free(reports);
}
END_TEST

UNIT_MAIN("manager/api/volume_actions",
          a_task_that_the_scheduler_has_not_seen_yet_waits_for_its_lost_volume,
          slots_without_a_task_are_switched_to_the_other_copy,
          a_left_over_standby_does_not_replace_a_restored_volume)
