/* shim_message_test.c - what the shim reads in libraft's log, and cuts off a message. */
#include "manager/raft/shim/shim_message.h"

#include "tests/lib/unit.h"

/* A snapshot up to index 10 of term 2, then the entries 11 and 12 of term 3. */
static struct raft_entry ring[4] = {{.term = 3}, {.term = 3}};
static const struct raft_log compacted = {.entries = ring,
                                          .size = 4,
                                          .back = 2,
                                          .offset = 10,
                                          .snapshot = {.last_index = 10, .last_term = 2}};

/* `n` entries of `term`, which follow `prev` of term 2. */
static struct raft_message message_of(raft_index prev, unsigned n, raft_term term,
                                      raft_index commit)
{
    struct raft_entry *entries = raft_calloc(n, sizeof(*entries));
    for (unsigned i = 0; i < n; i++)
        entries[i].term = term;
    return (struct raft_message){.type = RAFT_IO_APPEND_ENTRIES,
                                 .append_entries = {.prev_log_index = prev,
                                                    .prev_log_term = 2,
                                                    .leader_commit = commit,
                                                    .entries = entries,
                                                    .n_entries = n}};
}

static raft_index conflict_of(struct raft_message take)
{
    raft_index index = shim_first_conflict(&compacted, &take.append_entries);
    shim_message_free_payload(&take);
    return index;
}

static void then_cut_to(struct raft_message take, unsigned n_entries, raft_index commit)
{
    ck_assert(shim_cut_compacted(&compacted, &take.append_entries));
    ck_assert_uint_eq(take.append_entries.prev_log_index, 10);
    ck_assert_uint_eq(take.append_entries.n_entries, n_entries);
    ck_assert_uint_eq(take.append_entries.leader_commit, commit);
    shim_message_free_payload(&take);
}

START_TEST(only_the_entries_and_the_snapshots_last_index_have_a_term)
{
    ck_assert_uint_eq(shim_log_term(&compacted, 9), 0);
    ck_assert_uint_eq(shim_log_term(&compacted, 10), 2);
    ck_assert_uint_eq(shim_log_term(&compacted, 12), 3);
    ck_assert_uint_eq(shim_log_term(&compacted, 13), 0);
}
END_TEST

START_TEST(an_entry_of_another_term_conflicts_and_a_new_one_does_not)
{
    ck_assert_uint_eq(conflict_of(message_of(10, 3, 4, 0)), 11);
    ck_assert_uint_eq(conflict_of(message_of(10, 3, 3, 0)), 0);
}
END_TEST

START_TEST(a_message_that_ends_within_the_snapshot_commits_nothing_after_it)
{
    then_cut_to(message_of(7, 3, 2, 12), 0, 10); /* the leader's 11 and 12 may not be ours */
    then_cut_to(message_of(7, 3, 2, 8), 0, 8);
    then_cut_to(message_of(7, 5, 2, 12), 2, 12);
}
END_TEST

START_TEST(an_entry_is_referenced_only_while_its_count_is_above_zero)
{
    struct raft_entry_ref second = {.index = 3, .term = 4, .count = 1};
    struct raft_entry_ref buckets[] = {{.index = 3, .term = 2, .count = 1, .next = &second},
                                       {.index = 4, .term = 2, .count = 0}};
    const struct raft_log log = {.refs = buckets, .refs_size = 2};
    ck_assert(shim_log_is_referenced(&log, 3, 2));
    ck_assert(shim_log_is_referenced(&log, 3, 4));
    ck_assert(!shim_log_is_referenced(&log, 3, 3));
    ck_assert(!shim_log_is_referenced(&log, 4, 2));
}
END_TEST

UNIT_MAIN("manager/raft/shim/shim_message",
          only_the_entries_and_the_snapshots_last_index_have_a_term,
          an_entry_of_another_term_conflicts_and_a_new_one_does_not,
          a_message_that_ends_within_the_snapshot_commits_nothing_after_it,
          an_entry_is_referenced_only_while_its_count_is_above_zero)
