/* apply_test.c - tests manager/raft/apply.c, install.c and shim/shim_window.c by counting what a
 * manager writes and applies in one turn of the loop. */
#include "manager/raft/log_tail.h"
#include "manager/raft/raft_node_internal.h"
#include "tests/lib/bulk.h"
#include "tests/unit/manager/raft/raft_node_rig.h"

#define BULK_BYTES ((size_t)150 * 1024)
#define BULK_COUNT 30

static struct {
    struct store_watcher watcher;
    unsigned bulk, bulk_max; /* changes applied in one turn */
    size_t writing_max;
} seen[SERVERS];

static uv_prepare_t turn_end;

static void on_event(struct store_watcher *w, const struct store_event *e)
{
    for (int i = 0; i < SERVERS && e->kind == OBJECT_KIND__OBJECT_RESOURCE; i++)
        if (w == &seen[i].watcher && ++seen[i].bulk > seen[i].bulk_max)
            seen[i].bulk_max = seen[i].bulk;
}

static void on_turn_end(uv_prepare_t *h)
{
    (void)h;
    for (int i = 0; i < SERVERS; i++)
        seen[i].bulk = 0;
}

static void watch(int i)
{
    seen[i].watcher.on_event = on_event;
    store_watch(servers[i].store, &seen[i].watcher);
    if (turn_end.loop != NULL)
        return;
    uv_prepare_init(&uv, &turn_end);
    uv_prepare_start(&turn_end, on_turn_end);
}

static void unwatch(int i)
{
    store_unwatch(servers[i].store, &seen[i].watcher);
    if (!uv_is_closing((uv_handle_t *)&turn_end))
        uv_close((uv_handle_t *)&turn_end, NULL);
}

static void put_bulk(void)
{
    for (int done = 0; done < BULK_COUNT; done += answer_code == 0) {
        struct store *store = servers[leader()].store;
        answered = 0;
        store_update(store, bulk_change(loop_wall_ns(loop), BULK_BYTES), on_answer, NULL);
        until(is_answered);
    }
    while (put_node(9, NODE_SPEC__ROLE__WORKER) != 0) {
    }
}

static void reopen(int i)
{
    ck_assert_int_eq(server_open(i, false, &(struct err){0}), 0);
    watch(i);
}

/* Until all have the last change. Whoever serves meanwhile must have it. */
static void count_turns(void)
{
    for (int turn = 0; turn < 20000 && !all_know_node_9(); turn++) {
        pump();
        for (int i = 0; i < SERVERS; i++) {
            size_t writing = raft_shim_metrics(servers[i].raft->shim).append_bytes_pending;
            if (writing > seen[i].writing_max)
                seen[i].writing_max = writing;
            if (raft_node_is_leader(servers[i].raft))
                ck_assert_ptr_nonnull(store_node(servers[i].store, NODE(9)));
        }
    }
    ck_assert(all_know_node_9());
}

START_TEST(after_a_restart_the_log_is_applied_in_pieces)
{
    setup();
    form_cluster();
    put_bulk();
    for (int i = 0; i < SERVERS; i++)
        server_close(i);
    for (int i = 0; i < SERVERS; i++)
        reopen(i);
    count_turns();
    for (int i = 0; i < SERVERS; i++) {
        ck_assert_uint_ge(seen[i].bulk_max, 1);
        ck_assert_uint_le(seen[i].bulk_max, 2);
        unwatch(i);
    }
    end_cluster();
}
END_TEST

START_TEST(a_follower_that_was_away_gets_one_window_at_a_time)
{
    setup();
    form_cluster();
    int away = (leader() + 1) % SERVERS;
    server_close(away);
    put_bulk();
    for (int i = 0; i < SERVERS; i++)
        if (i != away) { /* or libraft's queue for it would bring the entries in pieces anyway */
            server_close(i);
            ck_assert_int_eq(server_open(i, false, &(struct err){0}), 0);
        }
    until(somebody_leads);
    reopen(away);
    count_turns();
    ck_assert_uint_gt(seen[away].writing_max, 0);
    ck_assert_uint_le(seen[away].writing_max,
                      (size_t)2 * 1024 * 1024); /* of two leaders at worst */
    unwatch(away);
    end_cluster();
}
END_TEST

START_TEST(a_leader_applies_one_large_entry_per_turn)
{
    setup();
    election_timeout_ms = 3000; /* a busy machine alone ends no leadership here */
    form_cluster();
    ck_assert_int_eq(put_node(9, NODE_SPEC__ROLE__WORKER), 0);
    struct store *store = servers[0].store;
    watch(0);
    answered = 0;
    for (int i = 0; i < BULK_COUNT; i++)
        store_update(store, bulk_change(loop_wall_ns(loop), BULK_BYTES), on_answer, NULL);
    for (int turn = 0; turn < 20000 && answered < BULK_COUNT; turn++) {
        pump();
        ck_assert_int_eq(answer_code, 0);
    }
    ck_assert_int_eq(answered, BULK_COUNT);
    ck_assert_uint_eq(seen[0].bulk_max, 1);
    unwatch(0);
    end_cluster();
}
END_TEST

static int slow;
static uint64_t backlog_max;

static void use_up_the_turn(uv_prepare_t *h)
{
    struct raft_node *n = servers[slow].raft;
    (void)h;
    n->turn_bytes = SIZE_MAX / 2;
    if (apply_is_behind(n) && n->apply_until - n->applied > backlog_max)
        backlog_max = n->apply_until - n->applied;
}

START_TEST(a_follower_that_cannot_keep_up_bounds_its_backlog)
{
    setup();
    election_timeout_ms = 3000;
    form_cluster();
    slow = (leader() + 1) % SERVERS;
    uv_prepare_init(&uv, &turn_end);
    uv_prepare_start(&turn_end, use_up_the_turn);
    for (int i = 0; i < 600; i++) {
        answered = 0;
        store_update(servers[leader()].store, bulk_change(loop_wall_ns(loop), 16), on_answer, NULL);
        while (!is_answered()) /* the backlog keeps the loop turning, so turns measure no time */
            pump();
    }
    uv_close((uv_handle_t *)&turn_end, NULL);
    ck_assert_uint_gt(backlog_max, 100);
    ck_assert_uint_lt(backlog_max, 400);
    end_cluster();
}
END_TEST

static int (*restore)(struct raft_fsm *fsm, struct raft_buffer *buf);
static bool has_come, was_loaded_at_once;
static struct err tail_error;

static int watch_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
    int rv = restore(fsm, buf);
    was_loaded_at_once = store_index(servers[1].store) != 0;
    log_tail_free(log_tail_new(servers[1].raft, &tail_error));
    has_come = true;
    return rv;
}

static bool has_snapshot_come(void)
{
    return has_come;
}

START_TEST(a_leaders_snapshot_is_loaded_on_a_thread_and_survives_a_restart)
{
    setup();
    snapshot_threshold = 8;
    ck_assert_int_eq(server_open(0, true, &(struct err){0}), 0);
    ck_assert_int_eq(put_node(0, NODE_SPEC__ROLE__MANAGER), 0);
    put_bulk();
    ck_assert_int_eq(server_open(1, false, &(struct err){0}), 0);
    restore = servers[1].raft->fsm.restore;
    servers[1].raft->fsm.restore = watch_restore;
    ck_assert_int_eq(put_node(1, NODE_SPEC__ROLE__MANAGER), 0);
    until(has_snapshot_come);
    ck_assert(!was_loaded_at_once);
    ck_assert_int_eq(tail_error.code, ERR_UNAVAILABLE); /* a backup would hold the older state */
    server_close(1);
    ck_assert_int_eq(server_open(1, false, &(struct err){0}), 0);
    ck_assert_ptr_nonnull(store_node(servers[1].store, NODE(0)));
    until(all_know_node_9);
    server_close(1);
    server_close(0);
    teardown();
}
END_TEST

UNIT_MAIN("manager/raft/apply", after_a_restart_the_log_is_applied_in_pieces,
          a_follower_that_cannot_keep_up_bounds_its_backlog,
          a_leader_applies_one_large_entry_per_turn,
          a_follower_that_was_away_gets_one_window_at_a_time,
          a_leaders_snapshot_is_loaded_on_a_thread_and_survives_a_restart)
