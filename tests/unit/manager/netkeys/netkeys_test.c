/* netkeys_test.c - tests manager/netkeys/netkeys.c. */
#include "manager/netkeys/netkeys.h"

#include "common/loop.h"
#include "common/mem.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

#define HOUR_MS UINT64_C(3600000)

static struct given *g;
static struct netkeys *keys;
static unsigned answers; /* so many times all nodes have the keys */

static bool are_keys_set(void *arg)
{
    (void)arg;
    return answers > 0 && answers-- > 0;
}

static const struct netkeys_ops ops = {.are_set = are_keys_set};

static void begin(void)
{
    g = given_new();
    answers = 1000;
    keys = netkeys_new(g->loop, g->store, &ops, NULL);
    given_wait(g, 10);
}

static void end(void)
{
    netkeys_free(keys);
    given_free(g);
}

static void given_secret(void)
{
    given_encrypted(g, given_network(g, "secret", "10.0.1.0/24"));
    given_wait(g, 10);
}

/* "2 3 4" */
static void then_keys(const char *expected)
{
    const Cluster *c = store_cluster(g->store);
    struct buf b = {0};
    for (size_t i = 0; i < c->n_network_keys; i++) {
        buf_addf(&b, "%s%u", i > 0 ? " " : "", c->network_keys[i]->id);
        ck_assert_uint_eq(c->network_keys[i]->key.len, NETKEYS_BYTES);
        for (size_t k = 0; k < i; k++)
            ck_assert_mem_ne(c->network_keys[i]->key.data, c->network_keys[k]->key.data,
                             NETKEYS_BYTES);
    }
    ck_assert_str_eq(buf_str(&b), expected);
    buf_done(&b);
}

START_TEST(keys_come_with_the_first_encrypted_network)
{
    begin();
    given_network(g, "open", "10.0.9.0/24");
    given_wait(g, 10);
    then_keys("");
    given_secret();
    then_keys("1 2");
    end();
}
END_TEST

START_TEST(another_key_is_made_every_twelve_hours)
{
    begin();
    given_secret();
    given_wait(g, 12 * HOUR_MS - 1000);
    then_keys("1 2");
    given_wait(g, 2000);
    then_keys("1 2 3");
    given_wait(g, 12 * HOUR_MS);
    then_keys("2 3 4");
    end();
}
END_TEST

START_TEST(the_next_key_waits_for_who_has_not_the_last_but_not_for_ever)
{
    begin();
    given_secret();
    answers = 0;
    given_wait(g, 12 * HOUR_MS);
    given_wait(g, NETKEYS_PATIENCE_MS / 2);
    then_keys("1 2");
    answers = 1000;
    given_wait(g, 100);
    then_keys("1 2 3");
    answers = 0;
    given_wait(g, 12 * HOUR_MS);
    given_wait(g, NETKEYS_PATIENCE_MS - 1000);
    then_keys("1 2 3");
    given_wait(g, 2000);
    then_keys("2 3 4");
    end();
}
END_TEST

START_TEST(a_node_that_is_removed_knows_no_key_a_moment_later)
{
    begin();
    struct id node = given_node(g, "a");
    given_secret();
    given_wait(g, 24 * HOUR_MS + 1000);
    then_keys("2 3 4");
    Change *c = given_change(g);
    change_remove_node(c, node);
    given_update(g, c);
    given_wait(g, 1000);
    then_keys("5 6 7");
    given_wait(g, HOUR_MS);
    then_keys("5 6 7");
    end();
}
END_TEST

START_TEST(the_next_leader_goes_on_where_the_last_one_was_lost)
{
    begin();
    struct id node = given_node(g, "a");
    given_secret();
    Change *c = given_change(g);
    change_remove_node(c, node);
    answers = 1;
    given_update(g, c);
    given_wait(g, 1000);
    then_keys("1 2 3");
    ck_assert_uint_eq(store_cluster(g->store)->network_keys_due, 2);
    netkeys_free(keys);
    keys = netkeys_new(g->loop, g->store, &ops, NULL);
    answers = 1000;
    given_wait(g, 1000);
    ck_assert_uint_eq(store_cluster(g->store)->network_keys_due, 0);
    then_keys("3 4 5");
    end();
}
END_TEST

START_TEST(a_clock_that_was_set_back_only_makes_it_later)
{
    struct netkeys_view v = {.is_needed = true, .n = 3, .are_set = true, .age_ns = -INT64_MAX};
    ck_assert_uint_eq(netkeys_wait_ms(&v), NETKEYS_PERIOD_H * HOUR_MS);
    v.is_needed = false;
    ck_assert_uint_eq(netkeys_wait_ms(&v), NETKEYS_NEVER);
}
END_TEST

START_TEST(the_keys_of_a_removed_node_are_replaced_although_a_change_failed)
{
    begin();
    struct id node = given_node(g, "a");
    given_secret();
    Change *c = given_change(g);
    change_remove_node(c, node);
    answers = 0;
    given_update(g, c);
    loopback_fail(g->loopback, ERR_NOT_LEADER);
    answers = 1000;
    given_wait(g, 1000);
    then_keys("1 2");
    loopback_fail(g->loopback, 0);
    given_wait(g, 1000);
    then_keys("3 4 5");
    end();
}
END_TEST

UNIT_MAIN("manager/netkeys/netkeys", keys_come_with_the_first_encrypted_network,
          another_key_is_made_every_twelve_hours,
          the_next_key_waits_for_who_has_not_the_last_but_not_for_ever,
          a_node_that_is_removed_knows_no_key_a_moment_later,
          the_next_leader_goes_on_where_the_last_one_was_lost,
          a_clock_that_was_set_back_only_makes_it_later,
          the_keys_of_a_removed_node_are_replaced_although_a_change_failed)
