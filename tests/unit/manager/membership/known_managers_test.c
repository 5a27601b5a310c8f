/* known_managers_test.c - tests manager/membership/known_managers.c. */
#include "manager/membership/known_managers.h"

#include "manager/membership/managers.h"
#include "proto/message.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

enum { A = 11, B = 12, C = 13 };

static struct given *g;
static ManagerMaterial list;
static struct known_managers known;
static struct id a, b, c;

static void given_manager(const char *hostname, NodeSpec__Role role, uint64_t raft_id,
                          Node__Membership membership)
{
    Node *o = node_copy(the_node(g, hostname)->o);
    NodeReport r = NODE_REPORT__INIT;
    o->spec->role = role;
    r.node_id = the_node(g, hostname)->o->id;
    r.keep_state = true;
    r.raft_id = raft_id;
    r.manager_addr = (char *)(raft_id != 0 ? hostname : "");
    r.set_membership = true;
    r.membership = membership;
    NodeReport *report = message_copy(&r.base);
    Change *change = given_change(g);
    change_put_node(change, o);
    change_report_node(change, report);
    given_update(g, change);
}

static void promote(const char *hostname, uint64_t raft_id)
{
    given_manager(hostname, NODE_SPEC__ROLE__MANAGER, raft_id, NODE__MEMBERSHIP__VOTER);
}

static void demote(const char *hostname)
{
    given_manager(hostname, NODE_SPEC__ROLE__WORKER, 0, NODE__MEMBERSHIP__NO_MEMBER);
}

static void given_list(void)
{
    managers_free(list.peers, list.n_peers);
    list.peers = managers_list(g->store, &list.n_peers);
    list.peers_index = store_index(g->store);
}

/* The manager has restarted with a snapshot of the present state. */
static void given_snapshot(void)
{
    struct buf bytes = {0};
    struct store *copy = store_new();
    struct frozen *f = store_freeze(g->store);
    frozen_encode(f, &bytes);
    frozen_unref(f);
    ck_assert_int_eq(store_restore(copy, bytes.data, bytes.len, NULL), 0);
    buf_done(&bytes);
    known.store = copy;
}

static void given_swarm_managed_by_a(void)
{
    g = given_new();
    a = given_node(g, "a");
    b = given_node(g, "b");
    c = given_node(g, "c");
    manager_material__init(&list);
    known = (struct known_managers){.store = g->store, .list = &list};
    promote("a", A);
}

static void done(void)
{
    if (known.store != g->store)
        store_free((struct store *)known.store);
    managers_free(list.peers, list.n_peers);
    given_free(g);
}

static bool accepts(struct id node, uint64_t raft_id)
{
    return known_managers_check(&known, node, raft_id, NULL, NULL) == 0;
}

START_TEST(a_manager_that_was_promoted_after_the_snapshot_is_accepted_and_a_worker_is_not)
{
    given_swarm_managed_by_a();
    given_snapshot();
    promote("b", B);
    given_list();
    ck_assert(accepts(b, B));
    ck_assert(!accepts(c, 0) && !accepts(c, B) && !accepts(c, C));
    ck_assert(!accepts(b, A));
    ck_assert_str_eq(known_managers_addr(&known, B), "b");
    done();
}
END_TEST

START_TEST(a_manager_that_was_removed_after_the_snapshot_is_refused)
{
    given_swarm_managed_by_a();
    promote("b", B);
    given_snapshot();
    demote("b");
    given_list();
    ck_assert(!accepts(b, B) && !accepts(b, 0));
    list.peers_index = 0; /* from an older leader */
    ck_assert(!accepts(b, B));
    done();
}
END_TEST

START_TEST(a_store_that_has_passed_the_list_decides_alone)
{
    given_swarm_managed_by_a();
    promote("b", B);
    given_list();
    demote("b");
    promote("c", C);
    ck_assert(!accepts(b, B) && accepts(c, C));
    done();
}
END_TEST

START_TEST(a_voter_that_is_being_demoted_is_accepted_until_it_has_left_raft)
{
    given_swarm_managed_by_a();
    given_snapshot();
    given_manager("b", NODE_SPEC__ROLE__WORKER, B, NODE__MEMBERSHIP__VOTER);
    given_list();
    ck_assert(accepts(b, B));
    size_t n = 0;
    Manager **for_agents = managers_of_material(&list, &n);
    ck_assert_uint_eq(n, 2); /* it may be promoted again before it leaves */
    managers_free(for_agents, n);
    done();
}
END_TEST

START_TEST(a_list_without_a_date_counts_only_for_whom_the_store_may_be_waiting)
{
    given_swarm_managed_by_a();
    given_snapshot();
    promote("b", B);
    given_list();
    list.peers_index = 0;
    ck_assert(accepts(b, B));
    known.leader = B; /* it replays the log to us */
    ck_assert(accepts(b, B));
    known.leader = A;
    ck_assert(!accepts(b, B));
    done();
}
END_TEST

START_TEST(a_new_raft_id_of_a_known_manager_is_believed_only_without_another_leader)
{
    given_swarm_managed_by_a();
    promote("b", B);
    given_list();
    ck_assert(accepts(b, C));
    known.leader = A;
    ck_assert(!accepts(b, C));
    done();
}
END_TEST

START_TEST(an_endorsement_counts_if_it_is_newer_than_both_sources)
{
    given_swarm_managed_by_a();
    given_list();
    uint64_t now = store_index(g->store);
    struct endorsement_chain chain = {2, {{b, c, now + 2}, {a, b, now + 1}}};
    ck_assert_int_eq(known_managers_check(&known, c, C, &chain, NULL), 0);
    ck_assert_int_eq(known_managers_check(&known, c, A, &chain, NULL), ERR_DENIED);
    chain.links[1].index = now; /* b was a manager once, and now signs what it likes */
    ck_assert_int_eq(known_managers_check(&known, c, C, &chain, NULL), ERR_DENIED);
    ck_assert_int_eq(known_managers_check(&known, b, B, &chain, NULL), ERR_DENIED);
    done();
}
END_TEST

UNIT_MAIN("manager/membership/known_managers",
          a_manager_that_was_promoted_after_the_snapshot_is_accepted_and_a_worker_is_not,
          a_manager_that_was_removed_after_the_snapshot_is_refused,
          a_store_that_has_passed_the_list_decides_alone,
          a_voter_that_is_being_demoted_is_accepted_until_it_has_left_raft,
          a_list_without_a_date_counts_only_for_whom_the_store_may_be_waiting,
          a_new_raft_id_of_a_known_manager_is_believed_only_without_another_leader,
          an_endorsement_counts_if_it_is_newer_than_both_sources)
