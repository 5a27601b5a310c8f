/* host_claims_test.c - slots with a bind mount: single stories, and random histories in which no
 * slot starts on another host's directory unless a person or a label chose that. */
#include "manager/volumes/api/host_release.h"
#include "manager/volumes/state/fence.h"
#include "manager/volumes/state/host_data_text.h"
#include "tests/unit/manager/volumes/rig.h"

#define PATH      "/srv/db"
#define CHANGED   MOUNT_SITE__KIND__CHANGED
#define UNCHANGED MOUNT_SITE__KIND__UNCHANGED
#define DOWN      NODE__STATE__DOWN
#define READY     NODE__STATE__READY
#define DRAIN     NODE_SPEC__AVAILABILITY__DRAIN
#define ACTIVE    NODE_SPEC__AVAILABILITY__ACTIVE
#define HISTORIES 48
#define EVENTS    25

static const char *const nodes[] = {"a", "b", "c"};

static ServiceSpec *bound(const char *name, uint64_t replicas)
{
    ServiceSpec *spec = with_volume(given_spec(name, replicas), PATH "/");
    spec->task->container->mounts[0]->type = MOUNT__TYPE__BIND;
    return spec;
}

static struct rig *observing(MountSite__Kind kind, ServiceSpec *take)
{
    struct rig *r = rig_new();
    for (size_t i = 0; i < ARRAY_SIZE(nodes); i++)
        host(r, nodes[i])->binds = kind;
    deploy(r, take);
    return r;
}

static void lose(struct rig *r, const char *node)
{
    set_state(r, node, DOWN);
    run_for(r, 20000);
}

/* `to` NULL: without the data. */
static int release(struct rig *r, const char *to, bool is_empty)
{
    CLEANUP(volume_edits_done) struct volume_edits edits;
    struct host_release q = {.name = PATH, .is_empty = is_empty, .reason = "asked"};
    struct err e = {0};
    if (to != NULL)
        q.to = the_node(r->g, to)->id;
    volume_edits_init(&edits, r->g->store, r->g->loop);
    int rv = host_release(&edits, &q, &e);
    if (rv == 0 && edits.n > 0) {
        Change *c = given_change(r->g);
        volume_edits_commit(&edits, c);
        given_update(r->g, c);
    }
    return rv;
}

static size_t losses(struct rig *r)
{
    return volume_record(r->g->store, PATH)->n_losses;
}

START_TEST(what_the_node_saw_and_the_labels_decide_what_a_lost_host_means)
{
    static const struct {
        const char *label, *value, *after_loss;
        MountSite__Kind kind;
        bool is_fenced;
    } cases[] = {
        {"x", "", "b", MOUNT_SITE__KIND__SPECIAL, false},
        {"x", "", "b", UNCHANGED, false},
        {"x", "", "a", CHANGED, false},
        {"x", "", "a", MOUNT_SITE__KIND__NETWORK, true},
        {"x", "", "a", MOUNT_SITE__KIND__UNKNOWN, true},
        {VOLUME_PIN_LABEL, "false", "b", CHANGED, false},
        {VOLUME_PIN_LABEL, "false", "a", MOUNT_SITE__KIND__NETWORK, true},
        {VOLUME_PIN_LABEL, "true", "a", UNCHANGED, false},
        {VOLUME_FAILOVER_LABEL, "5s", "b", CHANGED, true},
        {VOLUME_FAILOVER_LABEL, "never", "a", UNCHANGED, true},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct rig *r =
            observing(cases[i].kind, with_label(bound("db", 1), cases[i].label, cases[i].value));
        const struct task *t = store_task(r->g->store, task_in(r->g, "db", 1));
        ck_assert_msg(task_is_sole_writer(r->g->store, t) == cases[i].is_fenced, "case %zu", i);
        lose(r, "a");
        ck_assert_msg(strcmp(nodes_of(r, "db"), cases[i].after_loss) == 0, "case %zu", i);
        rig_free(r);
    }
}
END_TEST

START_TEST(replicas_that_share_a_path_are_held_only_if_they_are_members)
{
    for (int are_members = 0; are_members <= 1; are_members++) {
        ServiceSpec *spec = bound("db", 2);
        field_set(&spec->task->container->hostname, are_members ? "db{{.Task.Slot}}" : "");
        struct rig *r = observing(CHANGED, spec);
        lose(r, "a");
        ck_assert_str_eq(nodes_of(r, "db"), are_members ? "ab" : "cb");
        rig_free(r);
    }
}
END_TEST

START_TEST(a_drain_moves_neither_the_task_nor_its_volume_until_a_person_has_copied_the_directory)
{
    struct rig *r = observing(CHANGED, with_volume(bound("db", 1), "wal"));
    set_availability(r, "a", DRAIN);
    run_for(r, 60000);
    ck_assert_str_eq(nodes_of(r, "db"), "a-");
    assert_contains(error_of(r, "db"), "cannot move volume " PATH ":");
    ck_assert_int_eq(release(r, "c", false), ERR_CONFLICT);
    ck_assert_int_eq(release(r, NULL, false), ERR_CONFLICT);
    deploy(r, with_volume(bound("db", 0), "wal"));
    ck_assert_int_eq(release(r, "c", false), 0);
    deploy(r, with_volume(bound("db", 1), "wal"));
    ck_assert_str_eq(nodes_of(r, "db"), "c");
    then_moved(r, "wal", "a", "c");
    ck_assert_uint_eq(losses(r), 0);
    rig_free(r);
}
END_TEST

START_TEST(a_drain_still_stops_a_task_that_is_constrained_to_its_node)
{
    struct rig *r = observing(CHANGED, with_constraint(bound("db", 1), "node.hostname==b"));
    set_availability(r, "b", DRAIN);
    ck_assert_str_eq(nodes_of(r, "db"), "-");
    set_availability(r, "b", ACTIVE);
    ck_assert_str_eq(nodes_of(r, "db"), "b");
    rig_free(r);
}
END_TEST

START_TEST(other_users_of_the_path_come_to_the_data_unless_their_constraints_mean_another_host)
{
    struct rig *r = observing(CHANGED, bound("db", 1));
    deploy(r, as_job(bound("dump", 1), 1, 1));
    deploy(r, with_constraint(bound("db2", 1), "node.hostname==c"));
    ck_assert_str_eq(nodes_of(r, "dump"), "a");
    ck_assert_str_eq(nodes_of(r, "db2"), "c");
    rig_free(r);
}
END_TEST

START_TEST(a_first_write_on_a_host_that_was_cut_off_is_a_loss)
{
    struct rig *r = observing(UNCHANGED, bound("db", 1));
    lose(r, "a");
    host(r, "a")->binds = CHANGED;
    r->stops_slowly = true;
    set_state(r, "a", READY);
    ck_assert_uint_eq(losses(r), 1);
    rig_free(r);
}
END_TEST

START_TEST(a_source_without_data_is_forgotten_with_its_service)
{
    struct rig *r = observing(UNCHANGED, bound("web", 2));
    ck_assert_uint_eq(volume_record(r->g->store, PATH)->n_sites, 2);
    ck_assert(!volume_records_have_data(r->g->store));
    remove_service(r, "web");
    run_for(r, 2000);
    ck_assert_ptr_null(volume_record(r->g->store, PATH));
    rig_free(r);
}
END_TEST

START_TEST(a_slot_waits_until_all_its_directories_are_on_one_node)
{
    ServiceSpec *spec = with_volume(bound("db", 1), "/srv/wal");
    spec->task->container->mounts[1]->type = MOUNT__TYPE__BIND;
    struct rig *r = observing(CHANGED, spec);
    lose(r, "a");
    ck_assert_int_eq(release(r, "c", false), 0);
    run_for(r, 1000);
    assert_contains(error_of(r, "db"), "swarm volume release --to c /srv/wal");
    rig_free(r);
}
END_TEST

START_TEST(a_renamed_service_waits_for_the_removed_task_in_its_directory)
{
    struct rig *r = observing(CHANGED, bound("db", 1));
    r->stops_slowly = true;
    remove_service(r, "db");
    deploy(r, bound("store", 1));
    ck_assert_str_eq(nodes_of(r, "store"), "-");
    r->stops_slowly = false;
    run_for(r, 1000);
    ck_assert_str_eq(nodes_of(r, "store"), "a");
    rig_free(r);
}
END_TEST

START_TEST(a_share_inside_local_data_is_fenced_and_the_slot_stays_held)
{
    struct rig *r = observing(CHANGED, bound("db", 1));
    host(r, "a")->binds = UNCHANGED;
    host(r, "a")->has_share = true;
    run_for(r, 1000);
    const struct task *t = store_task(r->g->store, task_in(r->g, "db", 1));
    ck_assert(task_is_sole_writer(r->g->store, t) && task_holds_host_data(r->g->store, t));
    rig_free(r);
}
END_TEST

START_TEST(the_data_of_a_sole_replica_in_another_slot_holds_the_next_sole_replica)
{
    struct rig *r = observing(UNCHANGED, bound("db", 2));
    given_desired(r->g, task_in(r->g, "db", 1), TASK_STATE__REMOVE);
    host(r, "b")->binds = CHANGED;
    deploy(r, bound("db", 1));
    ck_assert_ptr_nonnull(host_claim_of(volume_record(r->g->store, PATH), "db", 2));
    deploy(r, bound("db", 0));
    lose(r, "b");
    deploy(r, bound("db", 1));
    assert_contains(error_of(r, "db"), "waiting for node b");
    rig_free(r);
}
END_TEST

/* ---- random histories */

struct history {
    struct rig *r;
    unsigned seed, random, version;
    const char *name;
    size_t home;    /* of the data that the slot has last run on */
    bool is_chosen; /* a person has released it since */
    size_t moves;
    struct buf story;
};

static unsigned roll(struct history *h, unsigned bound)
{
    return (unsigned)rand_r(&h->random) % bound;
}

static void watch(struct history *h, unsigned ms)
{
    const struct store *s = h->r->g->store;
    for (unsigned at = 0; at < ms; at += 50) {
        run_for(h->r, 50);
        const struct task *newest = NULL;
        for (const struct task *t = NULL; (t = store_next_task(s, t)) != NULL;)
            if (t->state == TASK_STATE__RUNNING && t->desired == TASK_STATE__RUNNING &&
                (newest == NULL || t->created_at_ns > newest->created_at_ns))
                newest = t;
        if (newest == NULL || newest->node_id.b[1] == h->home)
            continue;
        ck_assert_msg(h->is_chosen, "history %u:%s", h->seed, buf_str(&h->story));
        h->home = newest->node_id.b[1];
        h->is_chosen = false;
        h->moves++;
    }
}

static ServiceSpec *next_version(struct history *h, uint64_t replicas)
{
    ServiceSpec *spec = bound(h->name, replicas);
    spec->task->force_update = ++h->version;
    return spec;
}

static void heal(struct history *h, const char *node)
{
    given_node_state(h->r->g, node, READY);
    given_availability(h->r->g, node, ACTIVE);
}

static void happen(struct history *h)
{
    enum { CUT, DRAINED, ELECT, UPDATE, SCALE, REDEPLOY, RENAME, RELEASE, HEAL, KINDS };
    static const char *const words[] = {"cut",      "drain",  "elect",   "update", "scale",
                                        "redeploy", "rename", "release", "heal"};
    struct rig *r = h->r;
    unsigned kind = roll(h, 4) == 0 ? HEAL : roll(h, KINDS);
    const char *node = nodes[roll(h, 3)];
    buf_addf(&h->story, " %s:%s", words[kind], node);
    if (kind == CUT) {
        given_node_state(r->g, node, DOWN);
    } else if (kind == DRAINED) {
        given_availability(r->g, node, DRAIN);
    } else if (kind == ELECT) {
        resign(r);
        lead(r);
    } else if (kind == UPDATE || kind == SCALE) {
        given_update_service(r->g, next_version(h, kind == UPDATE));
    } else if (kind == REDEPLOY || kind == RENAME) {
        remove_service(r, h->name);
        watch(h, 500);
        if (kind == RENAME)
            h->name = strcmp(h->name, "db") == 0 ? "store" : "db";
        given_service_of(r->g, next_version(h, 1));
    } else if (kind == RELEASE) {
        h->is_chosen |= release(r, roll(h, 2) == 0 ? node : NULL, /* is_empty */ true) == 0;
    } else {
        heal(h, node);
    }
    watch(h, roll(h, 4) == 0 ? 20000 : 500);
}

START_TEST(no_history_starts_a_slot_in_another_hosts_directory_unasked)
{
    size_t moves = 0;
    for (unsigned seed = 0; seed < HISTORIES; seed++) {
        struct history h = {
            .r = observing(CHANGED, bound("db", 1)), .seed = seed, .random = seed, .name = "db"};
        for (unsigned i = 0; i < EVENTS; i++)
            happen(&h);
        for (size_t i = 0; i < ARRAY_SIZE(nodes); i++)
            heal(&h, nodes[i]);
        given_update_service(h.r->g, next_version(&h, 1));
        watch(&h, 5000);
        ck_assert_msg(strcmp(nodes_of(h.r, h.name), nodes[h.home]) == 0, "history %u:%s", seed,
                      buf_str(&h.story));
        moves += h.moves;
        buf_done(&h.story);
        rig_free(h.r);
    }
    ck_assert_uint_gt(moves, HISTORIES / 4);
}
END_TEST

static ServiceSpec *as_database(ServiceSpec *spec)
{
    field_set(&spec->task->container->image, "postgres");
    field_set(&spec->task->container->mounts[0]->target, "/var/lib/postgresql/data");
    return spec;
}

static size_t tasks_off_a(struct rig *r)
{
    size_t n = 0;
    for (const struct task *t = NULL; (t = store_next_task(r->g->store, t)) != NULL;)
        n += t->state == TASK_STATE__RUNNING && !id_equal(t->node_id, the_node(r->g, "a")->id);
    return n;
}

START_TEST(a_second_database_server_waits_until_the_lost_node_of_the_first_is_given_up)
{
    struct rig *r = observing(MOUNT_SITE__KIND__NETWORK, as_database(bound("db", 2)));
    ck_assert_uint_eq(tasks_off_a(r), 0);
    lose(r, "a");
    ck_assert_uint_eq(tasks_off_a(r), 0);
    resign(r); /* the next leader has no report of a */
    lead(r);
    run_for(r, 60000);
    ck_assert_uint_eq(tasks_off_a(r), 0);
    assert_contains(error_of(r, "db"), "--availability drain a");
    set_availability(r, "a", DRAIN);
    run_for(r, 20000);
    ck_assert_uint_eq(tasks_off_a(r), 1);
    rig_free(r);

    r = observing(CHANGED, as_database(bound("db", 2))); /* each host has its own files */
    lose(r, "a");
    ck_assert_uint_eq(tasks_off_a(r), 2);
    rig_free(r);
}
END_TEST

START_TEST(placement_rules_separate_databases_on_disks_but_not_on_a_share)
{
    for (int i = 0; i < 3; i++) {
        const bool is_share = i == 2;
        struct rig *r = rig_new();
        host(r, "a")->binds = i == 0 ? CHANGED : MOUNT_SITE__KIND__NETWORK;
        host(r, "a")->has_share = is_share;
        deploy(r, as_database(bound("db", 1)));
        deploy(r, with_label(as_database(bound("new", 1)), "swarm.anti-affinity", "db"));
        ck_assert_uint_eq(tasks_off_a(r), !is_share);
        rig_free(r);
    }
}
END_TEST

UNIT_MAIN("manager/volumes/host_claims",
          what_the_node_saw_and_the_labels_decide_what_a_lost_host_means,
          replicas_that_share_a_path_are_held_only_if_they_are_members,
          a_drain_moves_neither_the_task_nor_its_volume_until_a_person_has_copied_the_directory,
          a_drain_still_stops_a_task_that_is_constrained_to_its_node,
          other_users_of_the_path_come_to_the_data_unless_their_constraints_mean_another_host,
          a_first_write_on_a_host_that_was_cut_off_is_a_loss,
          a_source_without_data_is_forgotten_with_its_service,
          a_slot_waits_until_all_its_directories_are_on_one_node,
          a_renamed_service_waits_for_the_removed_task_in_its_directory,
          a_share_inside_local_data_is_fenced_and_the_slot_stays_held,
          the_data_of_a_sole_replica_in_another_slot_holds_the_next_sole_replica,
          placement_rules_separate_databases_on_disks_but_not_on_a_share,
          no_history_starts_a_slot_in_another_hosts_directory_unasked,
          a_second_database_server_waits_until_the_lost_node_of_the_first_is_given_up)
