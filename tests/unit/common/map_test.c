/* map_test.c - tests common/map.c */
#include "common/map.h"

#include <stdio.h>
#include <string.h>

#include "common/map_prefetch.h"
#include "tests/lib/unit.h"

START_TEST(what_was_set_is_found_and_what_was_deleted_is_not)
{
    struct map m;
    map_init(&m, 7);
    static int values[1000];
    for (int i = 0; i < 1000; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%d", i);
        ck_assert_ptr_null(map_sets(&m, key, &values[i]));
    }
    for (int i = 0; i < 1000; i += 2) {
        char key[16];
        snprintf(key, sizeof(key), "k%d", i);
        ck_assert_ptr_eq(map_dels(&m, key), &values[i]);
    }
    ck_assert_uint_eq(m.len, 500);
    for (int i = 0; i < 1000; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%d", i);
        ck_assert_ptr_eq(map_gets(&m, key), i % 2 == 0 ? NULL : &values[i]);
    }
    map_done(&m, NULL);
}
END_TEST

START_TEST(adding_and_deleting_for_ever_does_not_grow_the_table)
{
    struct map m;
    map_init(&m, 7);
    static int value;
    for (int i = 0; i < 100000; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%d", i);
        map_sets(&m, key, &value);
        map_dels(&m, key);
    }
    ck_assert_uint_le(m.cap, 64);
    map_done(&m, NULL);
}
END_TEST

START_TEST(an_empty_key_is_a_key)
{
    struct map m;
    map_init(&m, 7);
    static int value;
    map_sets(&m, "", &value);
    ck_assert_ptr_eq(map_gets(&m, ""), &value);
    map_done(&m, NULL);
}
END_TEST

START_TEST(a_batch_is_looked_up_only_in_a_large_map)
{
    static struct id ids[MAP_PREFETCH_LEN_MIN + 1];
    const struct id *last_two = &ids[MAP_PREFETCH_LEN_MIN - 1];
    void *values[MAP_PREFETCH_IDS];
    struct map m;
    map_init(&m, 7);
    for (size_t i = 0; i < MAP_PREFETCH_LEN_MIN; i++) {
        ck_assert_uint_eq(map_prefetch(&m, last_two, 2, 0, ID_BYTES, values), 0);
        memcpy(ids[i + 1].b, &(size_t){i + 1}, sizeof(size_t));
        map_set(&m, ids[i].b, ID_BYTES, &ids[i]);
    }
    ck_assert_uint_eq(map_prefetch(&m, last_two, 2, 0, ID_BYTES, values), 2);
    ck_assert_ptr_eq(values[0], last_two);
    ck_assert_ptr_null(values[1]);
    map_done(&m, NULL);
}
END_TEST

UNIT_MAIN("common/map", what_was_set_is_found_and_what_was_deleted_is_not,
          adding_and_deleting_for_ever_does_not_grow_the_table, an_empty_key_is_a_key,
          a_batch_is_looked_up_only_in_a_large_map)
