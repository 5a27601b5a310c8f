/* raft_shim_test.c - the shim between two mocks, for what the simulation meets too seldom: calls
 * that fail at once, and a truncation during writes. The test plays both libraft and the disk. */
#include "manager/raft/shim/raft_shim.h"

#include <stdio.h>
#include <string.h>

#include "tests/lib/unit.h"

static struct raft raft;
static struct raft_shim *shim;
static struct raft_io *io; /* the shim's, which libraft would call */

static struct mock_disk {
    struct raft_io io;
    int rv; /* of every send, and of every write of a snapshot */
    raft_io_recv_cb recv;
    struct raft_io_append *writes[2];
    raft_io_append_cb on_written;
    unsigned n_writes, n_written;
} disk;

/* What the shim has passed up. */
static struct passed {
    unsigned ticks, messages, sends_failed;
    char failure[512];
} passed;

/* ---- the inner raft_io ---- */

static int disk_start(struct raft_io *inner, unsigned ms, raft_io_tick_cb tick,
                      raft_io_recv_cb recv)
{
    (void)inner, (void)ms, (void)tick;
    disk.recv = recv;
    return 0;
}

static raft_time disk_time(struct raft_io *inner)
{
    (void)inner;
    return 0;
}

static int disk_send(struct raft_io *inner, struct raft_io_send *req, const struct raft_message *m,
                     raft_io_send_cb cb)
{
    (void)inner, (void)req, (void)m, (void)cb;
    return disk.rv;
}

static int disk_append(struct raft_io *inner, struct raft_io_append *req,
                       const struct raft_entry entries[], unsigned n, raft_io_append_cb cb)
{
    (void)inner, (void)entries, (void)n;
    disk.writes[disk.n_writes++] = req;
    disk.on_written = cb;
    return 0;
}

static int disk_truncate(struct raft_io *inner, raft_index index)
{
    (void)inner, (void)index;
    return 0;
}

static int disk_put(struct raft_io *inner, unsigned trailing, struct raft_io_snapshot_put *req,
                    const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    (void)inner, (void)trailing, (void)req, (void)snapshot, (void)cb;
    return disk.rv;
}

/* ---- libraft's and the owner's callbacks ---- */

static void on_tick(struct raft_io *outer)
{
    (void)outer;
    passed.ticks++;
}

static void on_message(struct raft_io *outer, struct raft_message *m)
{
    (void)outer;
    passed.messages++;
    raft_free(m->append_entries.entries);
}

static void on_sent(struct raft_io_send *req, int status)
{
    (void)req;
    passed.sends_failed += status != 0;
}

static void on_appended(struct raft_io_append *req, int status)
{
    (void)req;
    ck_assert_int_eq(status, 0);
}

static void on_failure(void *arg, const char *msg)
{
    (void)arg;
    (void)snprintf(passed.failure, sizeof(passed.failure), "%s", msg);
}

/* ---- the steps of a story ---- */

static void given_follower(void)
{
    raft = (struct raft){.state = RAFT_FOLLOWER, .current_term = 1};
    passed = (struct passed){0};
    disk = (struct mock_disk){.io = {.start = disk_start,
                                     .time = disk_time,
                                     .send = disk_send,
                                     .append = disk_append,
                                     .truncate = disk_truncate,
                                     .snapshot_put = disk_put}};
    shim =
        raft_shim_new(&raft, &disk.io,
                      &(struct raft_shim_options){.on_failure = on_failure, .owner_ticks = true});
    io = raft_shim_io(shim);
    ck_assert_int_eq(io->start(io, 100, on_tick, on_message), 0);
}

static void when_a_write_begins(void)
{
    const struct raft_entry entry = {.term = 1, .type = RAFT_BARRIER};
    ck_assert_int_eq(io->append(io, NULL, &entry, 1, on_appended), 0);
}

static void when_a_write_ends(void)
{
    disk.on_written(disk.writes[disk.n_written++], 0);
}

/* The leader sends an entry. Does libraft get it? */
static bool entry_gets_through(void)
{
    unsigned before = passed.messages;
    struct raft_entry *entry = raft_calloc(1, sizeof(*entry));
    struct raft_message m = {.type = RAFT_IO_APPEND_ENTRIES,
                             .append_entries = {.term = 1, .entries = entry, .n_entries = 1}};
    entry->term = 1;
    disk.recv(&disk.io, &m);
    return passed.messages > before;
}

START_TEST(after_a_truncation_entries_are_dropped_until_the_last_write_has_ended)
{
    given_follower();
    when_a_write_begins();
    when_a_write_begins();
    ck_assert(entry_gets_through());

    ck_assert_int_eq(io->truncate(io, 1), 0);

    ck_assert(!entry_gets_through());
    when_a_write_ends();
    ck_assert(!entry_gets_through());
    when_a_write_ends();
    ck_assert(entry_gets_through());
    raft_shim_free(shim);
}
END_TEST

START_TEST(a_truncation_on_an_idle_disk_drops_nothing)
{
    given_follower();
    ck_assert_int_eq(io->truncate(io, 1), 0);
    ck_assert(entry_gets_through());
    raft_shim_free(shim);
}
END_TEST

START_TEST(a_libraft_that_gives_up_is_a_failure_and_gets_nothing_more)
{
    given_follower();
    raft_shim_tick(shim);
    ck_assert_str_eq(passed.failure, "");

    raft.state = RAFT_UNAVAILABLE;
    raft_shim_tick(shim);

    ck_assert_ptr_nonnull(strstr(passed.failure, "raft has stopped after a fatal error"));
    ck_assert(!entry_gets_through());
    raft_shim_tick(shim);
    ck_assert_uint_eq(passed.ticks, 2);
    raft_shim_free(shim);
}
END_TEST

START_TEST(only_a_leaders_snapshot_that_cannot_be_written_is_a_failure)
{
    struct raft_io_snapshot_put req;
    const struct raft_snapshot from_leader = {.index = 9, .term = 1};
    given_follower();
    disk.rv = RAFT_NOSPACE;

    ck_assert_int_eq(io->snapshot_put(io, 0, &req, &raft.snapshot.pending, NULL), RAFT_NOSPACE);
    ck_assert_uint_eq(raft_shim_metrics(shim).snapshot_failures, 1);
    ck_assert_str_eq(passed.failure, "");

    ck_assert_int_eq(io->snapshot_put(io, 0, &req, &from_leader, NULL), RAFT_NOSPACE);
    ck_assert_ptr_nonnull(strstr(passed.failure, "write a snapshot from the leader"));
    raft_shim_free(shim);
}
END_TEST

/* libraft frees its request in the callback, or else when the call returns an error. */
START_TEST(a_result_that_cannot_be_sent_fails_by_its_callback_and_a_vote_by_its_return)
{
    struct raft_io_send req;
    const struct raft_message result = {.type = RAFT_IO_APPEND_ENTRIES_RESULT};
    const struct raft_message vote = {.type = RAFT_IO_REQUEST_VOTE_RESULT};
    given_follower();
    disk.rv = RAFT_NOCONNECTION;

    ck_assert_int_eq(io->send(io, &req, &vote, on_sent), RAFT_NOCONNECTION);
    ck_assert_uint_eq(passed.sends_failed, 0);
    ck_assert_int_eq(io->send(io, &req, &result, on_sent), 0);
    ck_assert_uint_eq(passed.sends_failed, 1);
    raft_shim_free(shim);
}
END_TEST

UNIT_MAIN("manager/raft/shim/raft_shim",
          after_a_truncation_entries_are_dropped_until_the_last_write_has_ended,
          a_truncation_on_an_idle_disk_drops_nothing,
          a_libraft_that_gives_up_is_a_failure_and_gets_nothing_more,
          only_a_leaders_snapshot_that_cannot_be_written_is_a_failure,
          a_result_that_cannot_be_sent_fails_by_its_callback_and_a_vote_by_its_return)
