/* shim_rules_test.c - what a rule does to a message. That the rules are needed, and enough, is
 * shown by simulation (tests/sim). */
#include "manager/raft/shim/shim_state.h"

#include "tests/lib/unit.h"

#define LEADER   1
#define FOLLOWER 2

struct fixture {
    struct raft_server servers[2];
    struct raft raft;
    struct raft_shim shim;
    struct raft_entry entries[3];
    struct raft_append_entries m;
};

/* A leader's message with three entries for a follower that has this role. */
static struct fixture given_message(int role)
{
    return (struct fixture){
        .servers = {{.id = LEADER, .role = RAFT_VOTER}, {.id = FOLLOWER, .role = role}},
        .m = {.term = 12,
              .prev_log_index = 127,
              .prev_log_term = 10,
              .leader_commit = 163,
              .n_entries = 3},
    };
}

static void send(struct fixture *f)
{
    f->raft.state = RAFT_LEADER;
    f->raft.configuration = (struct raft_configuration){.servers = f->servers, .n = 2};
    f->shim.raft = &f->raft;
    f->m.entries = f->entries;
    shim_s15_send_spare_nothing(&f->shim, FOLLOWER, &f->m);
}

START_TEST(a_spare_is_sent_no_entries_and_commits_nothing_behind_what_matches)
{
    struct fixture f = given_message(RAFT_SPARE);
    send(&f);
    ck_assert_uint_eq(f.m.n_entries, 0);
    ck_assert_ptr_null(f.m.entries);
    ck_assert_uint_eq(f.m.leader_commit, 127); /* 128 may be an entry of its own there */
    ck_assert_uint_eq(f.m.prev_log_index, 127);

    f = given_message(RAFT_SPARE);
    f.m.leader_commit = 100;
    send(&f);
    ck_assert_uint_eq(f.m.leader_commit, 100);
}
END_TEST

START_TEST(others_get_theirs_whole)
{
    static const int roles[] = {RAFT_STANDBY, RAFT_VOTER};
    for (size_t i = 0; i < 2; i++) {
        struct fixture f = given_message(roles[i]);
        send(&f);
        ck_assert_uint_eq(f.m.n_entries, 3);
        ck_assert_uint_eq(f.m.leader_commit, 163);
    }
}
END_TEST

UNIT_MAIN("manager/raft/shim/shim_rules",
          a_spare_is_sent_no_entries_and_commits_nothing_behind_what_matches,
          others_get_theirs_whole)
