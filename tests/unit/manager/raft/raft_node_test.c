/* raft_node_test.c - tests manager/raft/raft_node.c over real files and real TLS connections. */
#include <glob.h>

#include "manager/raft/raft_node_internal.h"
#include "tests/unit/manager/raft/raft_node_rig.h"

START_TEST(what_was_acknowledged_is_there_after_a_restart)
{
    setup();
    struct err e = {0};
    ck_assert_int_eq(server_open(0, true, &e), 0);
    ck_assert_int_eq(put_node(9, NODE_SPEC__ROLE__WORKER), 0);
    uint64_t digest = store_digest(servers[0].store);
    server_close(0);
    ck_assert_int_eq(server_open(0, false, &e), 0);
    until(somebody_leads);
    ck_assert(all_know_node_9());
    ck_assert_uint_eq(store_digest(servers[0].store), digest);
    server_close(0);
    teardown();
}
END_TEST

START_TEST(a_leader_closes_while_several_writes_are_queued)
{
    struct raft_barrier barriers[4] = {0};
    setup();
    ck_assert_int_eq(server_open(0, true, &(struct err){0}), 0);
    ck_assert_int_eq(put_node(9, NODE_SPEC__ROLE__WORKER), 0);
    for (size_t i = 0; i < ARRAY_SIZE(barriers); i++)
        ck_assert_int_eq(raft_barrier(&servers[0].raft->raft, &barriers[i], NULL), 0);
    server_close(0);

    ck_assert_int_eq(server_open(0, false, &(struct err){0}), 0);
    until(somebody_leads);
    ck_assert(all_know_node_9());
    server_close(0);
    teardown();
}
END_TEST

START_TEST(a_follower_knows_the_times_without_a_leader_that_an_election_ended)
{
    setup();
    form_cluster();
    struct raft_node *n = servers[(leader() + 1) % SERVERS].raft;
    const struct raft_gaps at_first = raft_node_gaps(n);
    const raft_term term = n->leader_term;
    ck_assert_uint_ne(at_first.last.until_ms, 0);
    const uint64_t lost_ms = n->had_leader_ms = loop_now_ms(loop) - RAFT_LONG_GAP_MS;
    raft_node_note_leader(n, term); /* it was only cut off */
    ck_assert_uint_eq(raft_node_gaps(n).last.since_ms, at_first.last.since_ms);
    for (raft_term i = 1; i <= 3; i++) {
        raft_node_note_leader(n, term + i);
        n->had_leader_ms = loop_now_ms(loop);
    }
    ck_assert_uint_eq(raft_node_gaps(n).last_long.since_ms, lost_ms);
    ck_assert_uint_eq(raft_node_gaps(n).last.since_ms, loop_now_ms(loop));
    end_cluster();
}
END_TEST

static void restart_first(unsigned threshold)
{
    server_close(0);
    snapshot_threshold = threshold;
    ck_assert_int_eq(server_open(0, false, &(struct err){0}), 0);
}

static void put_workers(int first, int n)
{
    for (int i = first; i < first + n; i++)
        ck_assert_int_eq(put_node(i, NODE_SPEC__ROLE__WORKER), 0);
}

START_TEST(a_manager_joins_after_a_recovery_at_which_a_snapshot_was_due)
{
    setup();
    ck_assert_int_eq(server_open(0, true, &(struct err){0}), 0);
    ck_assert_int_eq(put_node(0, NODE_SPEC__ROLE__MANAGER), 0);
    restart_first(4);
    put_workers(10, 10);
    restart_first(1000);
    put_workers(20, 40);
    recovers = true;
    restart_first(20);
    recovers = false;
    put_workers(9, 1);
    ck_assert_int_eq(server_open(1, false, &(struct err){0}), 0);
    ck_assert_int_eq(put_node(1, NODE_SPEC__ROLE__MANAGER), 0);
    until(all_know_node_9);
    server_close(1);
    server_close(0);
    teardown();
}
END_TEST

static int read_at(int i)
{
    answered = 0;
    store_barrier(servers[i].store, on_answer, NULL);
    until(is_answered);
    return answer_code;
}

START_TEST(an_only_voter_reads_without_writing)
{
    setup();
    ck_assert_int_eq(server_open(0, true, &(struct err){0}), 0);
    ck_assert_int_eq(put_node(9, NODE_SPEC__ROLE__WORKER), 0);
    uint64_t applied = raft_node_applied(servers[0].raft);
    ck_assert_int_eq(read_at(0), 0);
    ck_assert_uint_eq(raft_node_applied(servers[0].raft), applied);
    server_close(0);
    teardown();
}
END_TEST

START_TEST(one_voter_of_three_reads_nothing_by_itself)
{
    setup();
    form_cluster();
    /* Behind this the third voter is committed: while that is open, nobody reads alone anyway. */
    ck_assert_int_eq(put_node(9, NODE_SPEC__ROLE__WORKER), 0);
    until(all_know_node_9);
    int l = leader();
    server_close((l + 1) % SERVERS);
    server_close((l + 2) % SERVERS);
    ck_assert_int_eq(read_at(l), ERR_NOT_LEADER);
    server_close(l);
    teardown();
}
END_TEST

START_TEST(three_managers_become_three_voters_and_survive_their_leader)
{
    setup();
    form_cluster();
    ck_assert_int_eq(put_node(9, NODE_SPEC__ROLE__WORKER), 0);
    until(all_know_node_9);
    int old = leader();
    server_close(old);
    ck_assert_int_ne(leader(), old);
    ck_assert_int_eq(put_node(10, NODE_SPEC__ROLE__WORKER), 0);
    ck_assert_int_eq(server_open(old, false, &(struct err){0}), 0);
    for (int i = 0; i < 4000 && store_node(servers[old].store, NODE(10)) == NULL; i++)
        pump();
    ck_assert_ptr_nonnull(store_node(servers[old].store, NODE(10)));
    end_cluster();
}
END_TEST

/* libraft only writes where it dials: it takes a connection for good until it has lost a message to
 * it. Of two followers neither has anything to say to the other until one asks for its vote. */
START_TEST(a_follower_dials_who_was_restarted_before_it_needs_it)
{
    setup();
    form_cluster();
    ck_assert_int_eq(put_node(9, NODE_SPEC__ROLE__WORKER), 0);
    until(all_know_node_9);
    int restarted = leader();
    server_close(restarted); /* both others have answered it, and are connected */
    int follower = SERVERS - restarted - leader();
    memset(has_heard, 0, sizeof(has_heard));
    ck_assert_int_eq(server_open(restarted, false, &(struct err){0}), 0);
    for (int i = 0; i < 4000 && !has_heard[restarted][follower]; i++)
        pump();
    ck_assert(has_heard[restarted][follower]);
    ck_assert_int_ne(leader(), follower);
    end_cluster();
}
END_TEST

START_TEST(a_demoted_manager_leaves_raft)
{
    setup();
    form_cluster();
    int gone = (leader() + 1) % SERVERS;
    ck_assert_int_eq(put_node(gone, NODE_SPEC__ROLE__WORKER), 0);
    struct raft_node_server list[8];
    for (int i = 0; i < 4000 && raft_node_servers(servers[leader()].raft, list, 8) != 2; i++)
        pump();
    ck_assert_uint_eq(raft_node_servers(servers[leader()].raft, list, 8), 2);
    end_cluster();
}
END_TEST

START_TEST(a_manager_with_anothers_paper_gets_nowhere)
{
    setup();
    election_timeout_ms = 3000; /* a busy machine alone ends no leadership here */
    form_cluster();
    int l = leader(), thief = (l + 1) % SERVERS;
    server_close(thief);
    election_timeout_ms = 300; /* but the thief tries again and again */
    make_tls(&servers[thief], (l + 2) % SERVERS);
    ck_assert_int_eq(server_open(thief, false, &(struct err){0}), 0);
    uint64_t term = raft_node_term(servers[l].raft);
    ck_assert_int_eq(put_node(10, NODE_SPEC__ROLE__WORKER), 0);
    for (uint64_t end = uv_hrtime() + UINT64_C(1500000000); uv_hrtime() < end;)
        pump();
    ck_assert_ptr_null(store_node(servers[thief].store, NODE(10)));
    ck_assert_int_eq(leader(), l);
    ck_assert_uint_eq(raft_node_term(servers[l].raft), term);
    end_cluster();
}
END_TEST

/* Flips one byte in the middle of the newest closed or open segment. */
static void damage_log(int i)
{
    CLEANUP(freep) char *path = xasprintf("%s/%d", dir, i);
    DIR *d = opendir(path);
    ck_assert_ptr_nonnull(d);
    for (struct dirent *entry; (entry = readdir(d)) != NULL;) {
        if (entry->d_name[0] != '0') /* closed segments are named by their indices */
            continue;
        CLEANUP(closep) int fd = openat(dirfd(d), entry->d_name, O_RDWR | O_CLOEXEC);
        off_t middle = lseek(fd, 0, SEEK_END) / 2;
        uint8_t byte;
        ck_assert_int_eq(pread(fd, &byte, 1, middle), 1);
        byte ^= 1;
        ck_assert_int_eq(pwrite(fd, &byte, 1, middle), 1);
    }
    closedir(d);
}

START_TEST(a_flipped_byte_in_the_log_is_refused_in_words_and_nothing_is_dropped)
{
    setup();
    struct err e = {0};
    ck_assert_int_eq(server_open(0, true, &e), 0);
    ck_assert_int_eq(put_node(9, NODE_SPEC__ROLE__WORKER), 0);
    server_close(0);
    damage_log(0);
    ck_assert_int_eq(server_open(0, false, &e), ERR_CORRUPT);
    ck_assert(strstr(e.msg, "cannot load the raft log") == e.msg);
    server_close(0);
    teardown();
}
END_TEST

START_TEST(a_quiet_manager_starts_after_more_rotations_than_its_ring_holds)
{
    setup();
    snapshot_threshold = 0;
    struct err e = {0};
    ck_assert_int_eq(server_open(0, true, &e), 0);
    for (uint32_t id = 2; id < SEAL_KEYS_MAX + 10; id++) {
        const uint8_t key[SEAL_KEY_BYTES] = {(uint8_t)id};
        ck_assert_int_eq(put_node(20 + (int)id, NODE_SPEC__ROLE__WORKER), 0);
        keyring_add(&keys, id, key);
        ck_assert(keyring_use(&keys, id));
        raft_node_add_key(servers[0].raft, id, key);
        raft_node_use_key(servers[0].raft, id);
    }
    server_close(0);
    ck_assert_msg(server_open(0, false, &e) == 0 && !servers[0].failed, "%s%s", e.msg,
                  last_failure);
    until(somebody_leads);
    ck_assert_ptr_nonnull(store_node(servers[0].store, NODE(22)));
    server_close(0);
    teardown();
}
END_TEST

static void use_key_2(int i)
{
    raft_node_add_key(servers[i].raft, 2, (const uint8_t[SEAL_KEY_BYTES]){4});
    raft_node_use_key(servers[i].raft, 2);
}

/* Messages that libraft keeps for one who is away would bring entries where a snapshot is due. */
static void restart_others(int away)
{
    struct keyring had = keys;
    keyring_add(&keys, 2, (const uint8_t[SEAL_KEY_BYTES]){4});
    for (int i = 0; i < SERVERS; i++)
        if (i != away)
            server_close(i);
    for (int i = 0; i < SERVERS; i++)
        if (i != away) {
            ck_assert_int_eq(server_open(i, false, &(struct err){0}), 0);
            use_key_2(i);
        }
    until(somebody_leads);
    keys = had;
}

/* Two of three go over to key 2 and write `n` changes while the third is away; it comes back with
 * key 1 alone, stumbles over `what`, and goes on once it has both. */
static void come_back_without_the_key(int n, const char *what)
{
    setup();
    form_cluster();
    int away = (leader() + 1) % SERVERS;
    server_close(away);
    for (int i = 0; i < SERVERS; i++)
        if (i != away)
            use_key_2(i);
    for (int i = 0; i < n; i++)
        ck_assert_int_eq(put_node(20 + i, NODE_SPEC__ROLE__WORKER), 0);
    struct id last = NODE(20 + n - 1);
    restart_others(away);

    struct err e = {0};
    server_open(away, false, &e);
    for (int i = 0; i < 4000 && !servers[away].failed; i++)
        pump();
    ck_assert(servers[away].failed);
    ck_assert_msg(strncmp(last_failure, what, strlen(what)) == 0 &&
                      strstr(last_failure, "encrypted with data key 2") != NULL,
                  "%s", last_failure);
    ck_assert_ptr_null(store_node(servers[away].store, last));
    server_close(away);
    keyring_add(&keys, 2, (const uint8_t[SEAL_KEY_BYTES]){4});
    ck_assert_int_eq(server_open(away, false, &e), 0);
    for (int i = 0; i < 4000 && store_node(servers[away].store, last) == NULL; i++)
        pump();
    ck_assert_ptr_nonnull(store_node(servers[away].store, last));
    ck_assert_int_eq(servers[away].failed, false);
    end_cluster();
}

START_TEST(a_manager_that_lacks_the_key_in_use_ends_in_words_and_goes_on_with_it)
{
    come_back_without_the_key(3, "entry ");
}
END_TEST

START_TEST(so_does_one_that_gets_a_snapshot_under_a_key_it_lacks)
{
    snapshot_threshold = 8;
    come_back_without_the_key(60, "snapshot from the leader");
}
END_TEST

static void damage_snapshots(int i)
{
    CLEANUP(freep) char *pattern = xasprintf("%s/%d/snapshot-*[0-9]", dir, i);
    glob_t found;
    ck_assert_int_eq(glob(pattern, 0, NULL, &found), 0);
    for (size_t k = 0; k < found.gl_pathc; k++) {
        CLEANUP(closep) int fd = open(found.gl_pathv[k], O_WRONLY | O_CLOEXEC);
        ck_assert_int_eq(pwrite(fd, "damaged!", 8, 40), 8);
    }
    globfree(&found);
}

static bool second_knows_first_node(void)
{
    return servers[1].failed || store_node(servers[1].store, NODE(20)) != NULL;
}

START_TEST(a_leader_replaces_a_damaged_snapshot_instead_of_sending_it)
{
    struct err e = {0};
    setup();
    snapshot_threshold = 8;
    ck_assert_int_eq(server_open(0, true, &e), 0);
    ck_assert_int_eq(put_node(0, NODE_SPEC__ROLE__MANAGER), 0);
    for (int i = 0; i < 40; i++)
        ck_assert_int_eq(put_node(20 + i, NODE_SPEC__ROLE__WORKER), 0);
    server_close(0);
    snapshot_threshold = 1000; /* none is due by itself */
    ck_assert_int_eq(server_open(0, false, &e), 0);
    damage_snapshots(0);
    ck_assert_int_eq(server_open(1, false, &e), 0);
    ck_assert_int_eq(put_node(1, NODE_SPEC__ROLE__MANAGER), 0);
    until(second_knows_first_node);
    ck_assert_msg(!servers[1].failed, "%s", last_failure);
    server_close(1);
    server_close(0);
    teardown();
}
END_TEST

START_TEST(a_key_in_use_that_is_not_there_is_a_failure)
{
    setup();
    struct err e = {0};
    ck_assert_int_eq(server_open(0, true, &e), 0);
    until(somebody_leads);
    raft_node_use_key(servers[0].raft, 5);
    ck_assert(servers[0].failed);
    ck_assert_msg(strstr(last_failure, "data key 5") != NULL, "%s", last_failure);
    server_close(0);
    teardown();
}
END_TEST

START_TEST(a_leader_hands_over_when_its_disk_fills_and_not_when_it_has_room_again)
{
    setup();
    form_cluster();
    struct raft_node *n = servers[leader()].raft;

    raft_node_refuse(n, NULL);
    ck_assert(!n->transferring);
    raft_node_refuse(n, "the disk is full");
    ck_assert(n->transferring);
    end_cluster();
}
END_TEST

static bool leader_has_recorded_three_voters(void)
{
    const struct store *s = servers[leader()].store;
    for (int i = 0; i < SERVERS; i++)
        if (store_node(s, NODE(i))->o->membership != NODE__MEMBERSHIP__VOTER)
            return false;
    return true;
}

static uint64_t committed_before;

static bool has_committed_more(void)
{
    return raft_node_numbers(servers[leader()].raft).commit_index > committed_before;
}

START_TEST(a_barrier_that_is_refused_during_a_transfer_follows_when_that_has_failed)
{
    setup();
    form_cluster();
    until(leader_has_recorded_three_voters);
    int gone = (leader() + 1) % SERVERS;
    server_close(gone);
    struct raft_node *n = servers[leader()].raft;
    committed_before = raft_node_numbers(n).commit_index;

    transfer_to(n, (raft_id)gone + 1);
    raft_node_append_barrier(n);

    until(has_committed_more);
    ck_assert_int_eq(server_open(gone, false, &(struct err){0}), 0);
    end_cluster();
}
END_TEST

UNIT_MAIN("manager/raft/raft_node", what_was_acknowledged_is_there_after_a_restart,
          a_leader_closes_while_several_writes_are_queued,
          a_manager_joins_after_a_recovery_at_which_a_snapshot_was_due,
          a_follower_knows_the_times_without_a_leader_that_an_election_ended,
          an_only_voter_reads_without_writing, one_voter_of_three_reads_nothing_by_itself,
          three_managers_become_three_voters_and_survive_their_leader,
          a_follower_dials_who_was_restarted_before_it_needs_it, a_demoted_manager_leaves_raft,
          a_manager_with_anothers_paper_gets_nowhere,
          a_manager_that_lacks_the_key_in_use_ends_in_words_and_goes_on_with_it,
          so_does_one_that_gets_a_snapshot_under_a_key_it_lacks,
          a_key_in_use_that_is_not_there_is_a_failure,
          a_leader_replaces_a_damaged_snapshot_instead_of_sending_it,
          a_flipped_byte_in_the_log_is_refused_in_words_and_nothing_is_dropped,
          a_quiet_manager_starts_after_more_rotations_than_its_ring_holds,
          a_leader_hands_over_when_its_disk_fills_and_not_when_it_has_room_again,
          a_barrier_that_is_refused_during_a_transfer_follows_when_that_has_failed)
