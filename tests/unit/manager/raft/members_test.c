/* members_test.c - what members.c remembers of peers, and when it looks at the membership. The
 * raft_node has no libraft behind it. */
#include "manager/raft/raft_node_internal.h"

#include "tests/lib/unit.h"

#define PEERS_MAX     1024 /* as in members.c */
#define LOOK_AGAIN_MS 200

static struct raft_node n;
static unsigned looks;

static void on_look(struct timer *t)
{
    (void)t;
    looks++;
}

static void given_leader(void)
{
    n = (struct raft_node){
        .loop = loop_manual_new(1, 0), .election_timeout_ms = 500, .is_leader = true};
    members_init(&n);
    timer_init(&n.member_timer, n.loop, on_look);
    looks = 0;
}

static void finish(void)
{
    members_done(&n);
    loop_free(n.loop);
}

static bool is_healthy_once_heard(raft_id id)
{
    struct raft_server server = {.id = id, .role = RAFT_VOTER};
    struct raft_node_server shown;
    members_on_heard(&n, id, &(struct raft_message){.type = RAFT_IO_APPEND_ENTRIES_RESULT});
    n.raft.configuration = (struct raft_configuration){.servers = &server, .n = 1};
    raft_node_servers(&n, &shown, 1);
    n.raft.configuration = (struct raft_configuration){0};
    return shown.healthy;
}

START_TEST(the_peers_are_bounded_and_the_known_ones_are_still_heard)
{
    given_leader();
    for (raft_id id = 1; id <= PEERS_MAX; id++)
        ck_assert(is_healthy_once_heard(id));
    loop_manual_advance(n.loop, 60000);

    (void)is_healthy_once_heard(PEERS_MAX + 1);

    ck_assert_uint_eq(n.peers.len, PEERS_MAX);
    ck_assert(is_healthy_once_heard(1));
    finish();
}
END_TEST

START_TEST(a_commit_wakes_an_idle_leader_and_further_ones_do_not_put_off_its_look)
{
    given_leader();
    n.looks_idly = true;

    members_look_soon(&n);
    loop_manual_advance(n.loop, LOOK_AGAIN_MS / 2);
    members_look_soon(&n);
    loop_manual_advance(n.loop, LOOK_AGAIN_MS / 2);

    ck_assert_uint_eq(looks, 1);
    finish();
}
END_TEST

UNIT_MAIN("manager/raft/members", the_peers_are_bounded_and_the_known_ones_are_still_heard,
          a_commit_wakes_an_idle_leader_and_further_ones_do_not_put_off_its_look)
