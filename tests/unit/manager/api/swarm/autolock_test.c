/* autolock_test.c - tests manager/api/swarm/autolock.c */
#include "manager/api/swarm/autolock.h"

#include <string.h>

#include "common/json.h"
#include "common/mem.h"
#include "proto/node/unlock_key.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

static struct given *g;
static Cluster *c;

static void given_cluster(uint32_t level)
{
    g = given_new_of_level(level);
    c = cluster_copy(store_cluster(g->store));
}

static int when_updated(bool on, bool rotate)
{
    CLEANUP(json_decrefp)
    json_t *spec = json_pack("{s{sb}}", "EncryptionConfig", "AutoLockManagers", on);
    return autolock_apply(spec, rotate, g->loop, c, NULL);
}

static void teardown(void)
{
    object_free(c);
    given_free(g);
}

START_TEST(a_key_stays_until_it_is_rotated_or_dropped)
{
    uint8_t first[UNLOCK_KEY_BYTES];
    given_cluster(STORE_FEATURE_LEVEL);
    ck_assert_int_eq(when_updated(false, true), 0); /* nothing to rotate */
    ck_assert_uint_eq(c->unlock_key.len + c->unlock_key_changes, 0);
    ck_assert_int_eq(when_updated(true, false), 0);
    ck_assert_uint_eq(c->unlock_key.len, UNLOCK_KEY_BYTES);
    memcpy(first, c->unlock_key.data, sizeof(first));
    ck_assert_int_eq(when_updated(true, false), 0);
    ck_assert_mem_eq(c->unlock_key.data, first, sizeof(first));
    ck_assert_uint_eq(c->unlock_key_changes, 1);
    ck_assert_int_eq(when_updated(true, true), 0);
    ck_assert_mem_ne(c->unlock_key.data, first, sizeof(first));
    ck_assert_int_eq(when_updated(false, true), 0);
    ck_assert_uint_eq(c->unlock_key.len, 0);
    ck_assert_uint_eq(c->unlock_key_changes, 3);
    teardown();
}
END_TEST

START_TEST(there_is_no_lock_while_a_manager_may_not_know_it)
{
    given_cluster(STORE_LEVEL_AUTOLOCK - 1);
    ck_assert_int_eq(when_updated(true, false), ERR_UNIMPLEMENTED);
    ck_assert_int_eq(when_updated(false, false), 0);
    ck_assert_uint_eq(c->unlock_key.len, 0);
    teardown();
}
END_TEST

UNIT_MAIN("manager/api/autolock", a_key_stays_until_it_is_rotated_or_dropped,
          there_is_no_lock_while_a_manager_may_not_know_it)
