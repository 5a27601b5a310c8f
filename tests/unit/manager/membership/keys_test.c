/* keys_test.c - tests manager/membership/keys.c */
#include "manager/membership/keys.h"

#include "common/loop.h"
#include "common/mem.h"
#include "manager/raft/log/seal.h"
#include "proto/message.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

/* ---------------------------------------------------------------- the decision */

START_TEST(a_key_is_made_when_a_holder_has_gone_and_nobody_is_on_the_way_out)
{
    struct key_view v = {.voters = 3, .all_kept = true};
    ck_assert_int_eq(key_next(&v), KEY_NOTHING);
    v.holder_new = true;
    ck_assert_int_eq(key_next(&v), KEY_NOTE_HOLDERS);
    v.holder_gone = true;
    ck_assert_int_eq(key_next(&v), KEY_MAKE);
    v.leaving = true;
    ck_assert_int_eq(key_next(&v), KEY_NOTE_HOLDERS);
}
END_TEST

START_TEST(it_seals_when_all_who_are_there_keep_it_or_after_a_while_most)
{
    struct key_view v = {.made = true, .holder_gone = true, .voters = 3};
    ck_assert_int_eq(key_next(&v), KEY_NOTHING);
    v.voters_kept = 2;
    ck_assert_int_eq(key_next(&v), KEY_NOTHING);
    v.waited_ms = KEYS_PATIENCE_MS;
    ck_assert_int_eq(key_next(&v), KEY_USE);
    v.waited_ms = 0;
    v.all_kept = true;
    ck_assert_int_eq(key_next(&v), KEY_USE);
    v.leaving = true;
    ck_assert_int_eq(key_next(&v), KEY_NOTHING);
}
END_TEST

START_TEST(it_never_seals_while_half_of_the_voters_lack_it)
{
    for (size_t voters = 1; voters <= 7; voters++)
        for (size_t kept = 0; kept <= voters; kept++) {
            struct key_view v = {.made = true,
                                 .voters = voters,
                                 .voters_kept = kept,
                                 .all_kept = true,
                                 .waited_ms = 100 * KEYS_PATIENCE_MS};
            ck_assert_int_eq(key_next(&v), 2 * kept > voters ? KEY_USE : KEY_NOTHING);
        }
}
END_TEST

/* ---------------------------------------------------------------- over a store */

static struct given *g;
static struct keys *keys;
static uint32_t added, used;
static size_t n_tells;

static void on_add(void *arg, uint32_t id, const uint8_t *bytes)
{
    (void)arg, (void)bytes;
    added = id;
}

static void on_use(void *arg, uint32_t id)
{
    (void)arg;
    used = id;
}

static void on_tell(void *arg)
{
    (void)arg;
    n_tells++;
}

static const struct keys_ops ops = {.add = on_add, .use = on_use, .tell = on_tell};

static void given_member(const char *hostname, NodeSpec__Role role, Node__Membership membership)
{
    Node *o = node_copy(the_node(g, hostname)->o);
    NodeReport r = NODE_REPORT__INIT;
    o->spec->role = role;
    r.node_id = o->id;
    r.state = o->state;
    r.addr = o->addr;
    r.manager_addr = (char *)"";
    r.set_membership = true;
    r.membership = membership;
    Change *c = given_change(g);
    change_report_node(c, message_copy(&r.base));
    change_put_node(c, o);
    given_update(g, c);
}

static void given_manager(const char *hostname)
{
    given_node(g, hostname);
    given_member(hostname, NODE_SPEC__ROLE__MANAGER, NODE__MEMBERSHIP__VOTER);
}

static void out_of_raft(const char *hostname)
{
    given_member(hostname, NODE_SPEC__ROLE__WORKER, NODE__MEMBERSHIP__NO_MEMBER);
}

static void setup(void)
{
    struct keyring ring;
    g = given_new();
    Cluster *cluster = cluster_copy(store_cluster(g->store));
    cluster->data_key_in_use = 1;
    Change *c = given_change(g);
    change_put_cluster(c, cluster);
    given_update(g, c);
    keyring_init(&ring, (struct id){.b = {7}});
    keyring_add(&ring, 1, (const uint8_t[SEAL_KEY_BYTES]){1});
    keys = keys_new(g->loop, g->store, &ring, &ops, NULL);
    added = used = 0;
    n_tells = 0;
    keys_begin(keys);
    given_manager("a");
    given_manager("b");
    given_manager("c");
    keys_lead(keys, true);
    given_wait(g, 2000);
}

static void teardown(void)
{
    keys_free(keys);
    given_free(g);
}

static void free_keys(DataKey **list, size_t n)
{
    for (size_t i = 0; i < n; i++)
        message_wipe_free(list[i]);
    free(list);
}

/* Its host is told, as the leader tells it, and says what it keeps. Returns the keys it was told.
 */
static size_t keep(const char *hostname, bool all)
{
    struct id id = the_node(g, hostname)->id;
    size_t n;
    DataKey **list = keys_for(keys, id, &n);
    uint32_t ids[8];
    ck_assert_uint_le(n, ARRAY_SIZE(ids));
    for (size_t i = 0; i < n; i++)
        ids[i] = list[i]->id;
    KeysKept q = KEYS_KEPT__INIT;
    q.ids = ids;
    q.n_ids = all || n == 0 ? n : n - 1;
    uint8_t buf[128];
    size_t len = keys_kept__pack(&q, buf);
    ck_assert_int_eq(keys_on_kept(keys, id, buf, len, NULL), 0);
    free_keys(list, n);
    return n;
}

static size_t holders(void)
{
    return store_cluster(g->store)->n_data_key_holders;
}

static uint32_t in_use(void)
{
    return store_cluster(g->store)->data_key_in_use;
}

START_TEST(managers_are_written_down_as_holders_and_one_that_goes_brings_a_new_key)
{
    setup();
    ck_assert_uint_eq(holders(), 3);
    ck_assert_uint_eq(used, 1);
    given_wait(g, 60000);
    ck_assert_uint_eq(added, 0);

    given_member("c", NODE_SPEC__ROLE__WORKER, NODE__MEMBERSHIP__VOTER); /* on its way */
    given_wait(g, 5000);
    ck_assert_uint_eq(added, 0);
    out_of_raft("c");
    given_wait(g, 5000);
    ck_assert_uint_ne(added, 0);
    ck_assert_uint_eq(n_tells, 1);
    ck_assert_uint_eq(in_use(), 1);
    ck_assert_uint_eq(keep("c", true), 0); /* no keys for who is out */
    ck_assert_uint_eq(keep("a", true), 2);
    given_wait(g, 5000);
    ck_assert_uint_eq(in_use(), 1);
    ck_assert_uint_eq(keep("b", false), 2); /* has heard of it, and not written it down yet */
    given_wait(g, 5000);
    ck_assert_uint_eq(in_use(), 1);
    keep("b", true);
    given_wait(g, 5000);
    ck_assert_uint_eq(in_use(), added);
    ck_assert_uint_eq(used, added);
    ck_assert_uint_eq(holders(), 2);
    given_wait(g, 60000);
    ck_assert_uint_eq(n_tells, 1);
    teardown();
}
END_TEST

START_TEST(one_that_is_away_is_waited_for_only_while_its_node_counts_as_there)
{
    setup();
    given_manager("d");
    given_wait(g, 1000);
    out_of_raft("d");
    given_wait(g, 1000);
    keep("a", true);
    keep("b", true);
    given_wait(g, 5000);
    ck_assert_uint_eq(in_use(), 1);
    given_node_state(g, "c", NODE__STATE__DOWN);
    given_wait(g, 2000);
    ck_assert_uint_eq(in_use(), added);
    ck_assert_uint_eq(holders(), 3); /* it gets the key when it comes */
    teardown();
}
END_TEST

START_TEST(a_leader_that_goes_half_way_leaves_it_to_the_next)
{
    setup();
    out_of_raft("c");
    given_wait(g, 1000);
    uint32_t first = added;
    keep("a", true);
    keys_lead(keys, false);
    keep("b", true);
    given_wait(g, 60000);
    ck_assert_uint_eq(in_use(), 1);
    keys_lead(keys, true);
    given_wait(g, 1000);
    ck_assert_uint_ne(added, first);
    ck_assert_uint_eq(in_use(), 1); /* what was kept then does not count for the new one */
    ck_assert_uint_eq(keep("a", true),
                      2); /* the one in use and the new; what was given up goes nowhere */
    keep("b", true);
    given_wait(g, 2000);
    ck_assert_uint_eq(in_use(), added);
    teardown();
}
END_TEST

START_TEST(who_got_the_new_key_and_went_before_it_was_used_brings_another)
{
    setup();
    out_of_raft("c");
    given_wait(g, 1000);
    uint32_t first = added;
    given_manager("d");
    keep("a", true);
    keep("d", true);
    out_of_raft("d");
    keep("b", true);
    given_wait(g, 2000);
    ck_assert_uint_eq(in_use(), first);
    ck_assert_uint_ne(added, first); /* another is on its way already */
    keep("a", true);
    keep("b", true);
    given_wait(g, 2000);
    ck_assert_uint_ne(in_use(), first);
    ck_assert_uint_eq(holders(), 2);
    teardown();
}
END_TEST

/* How many keys a manager with `has` gets from us in the answer to its hello; the last one's id. */
static size_t greet(const char *hostname, uint32_t has, uint32_t *ret_last)
{
    RaftHello asked = RAFT_HELLO__INIT, answer = RAFT_HELLO__INIT;
    asked.n_data_key_ids = 1;
    asked.data_key_ids = &has;
    keys_hello_give(keys, the_node(g, hostname)->id, &asked, &answer);
    size_t n = answer.n_data_keys;
    *ret_last = n > 0 ? answer.data_keys[n - 1]->id : 0;
    free_keys(answer.data_keys, n);
    return n;
}

START_TEST(who_was_away_gets_what_it_lacks_from_whomever_it_greets_but_no_key_not_yet_in_use)
{
    setup();
    uint32_t last;
    ck_assert_uint_eq(greet("a", 1, &last), 0);
    ck_assert_uint_eq(greet("a", 9, &last), 1);
    ck_assert_uint_eq(last, 1);
    out_of_raft("c");
    given_wait(g, 1000);
    ck_assert_uint_ne(added, 0);
    ck_assert_uint_eq(greet("a", 1, &last), 0); /* made, and given by the leader alone */
    keep("a", true);
    keep("b", true);
    given_wait(g, 2000);
    ck_assert_uint_eq(greet("a", 1, &last), 1);
    ck_assert_uint_eq(last, in_use());
    ck_assert_uint_eq(greet("c", 1, &last), 0); /* no manager any more */

    RaftHello mine = RAFT_HELLO__INIT, answer = RAFT_HELLO__INIT;
    keys_hello_ask(keys, &mine);
    ck_assert_uint_eq(mine.n_data_key_ids, 2);
    free(mine.data_key_ids);
    uint8_t bytes[SEAL_KEY_BYTES] = {5};
    DataKey key = DATA_KEY__INIT, *list[] = {&key};
    key.id = 55;
    key.key = (ProtobufCBinaryData){sizeof(bytes), bytes};
    answer.n_data_keys = 1;
    answer.data_keys = list;
    keys_hello_take(keys, &answer);
    ck_assert_uint_eq(added, 55);
    teardown();
}
END_TEST

START_TEST(keys_from_our_host_come_into_the_ring_once)
{
    setup();
    uint8_t bytes[SEAL_KEY_BYTES] = {9};
    DataKey key = DATA_KEY__INIT, *list[] = {&key};
    ManagerMaterial m = MANAGER_MATERIAL__INIT;
    key.id = 77;
    key.key = (ProtobufCBinaryData){sizeof(bytes), bytes};
    m.n_data_keys = 1;
    m.data_keys = list;
    keys_take(keys, &m);
    ck_assert_uint_eq(added, 77);
    added = 0;
    keys_take(keys, &m);
    ck_assert_uint_eq(added, 0);
    key.id = 78;
    key.key.len = 5;
    keys_take(keys, &m);
    ck_assert_uint_eq(added, 0);
    ck_assert_int_eq(keys_on_kept(keys, the_node(g, "a")->id, (const uint8_t *)"\xff", 1, NULL),
                     ERR_CORRUPT);
    teardown();
}
END_TEST

UNIT_MAIN("manager/membership/keys",
          a_key_is_made_when_a_holder_has_gone_and_nobody_is_on_the_way_out,
          it_seals_when_all_who_are_there_keep_it_or_after_a_while_most,
          it_never_seals_while_half_of_the_voters_lack_it,
          managers_are_written_down_as_holders_and_one_that_goes_brings_a_new_key,
          one_that_is_away_is_waited_for_only_while_its_node_counts_as_there,
          a_leader_that_goes_half_way_leaves_it_to_the_next,
          who_got_the_new_key_and_went_before_it_was_used_brings_another,
          who_was_away_gets_what_it_lacks_from_whomever_it_greets_but_no_key_not_yet_in_use,
          keys_from_our_host_come_into_the_ring_once)
