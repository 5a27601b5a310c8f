/* seal_test.c - tests manager/raft/log/seal.c */
#include "manager/raft/log/seal.h"

#include "common/mem.h"
#include "tests/lib/unit.h"

static const uint8_t key_a[SEAL_KEY_BYTES] = "key a", key_b[SEAL_KEY_BYTES] = "key b";
static const uint8_t nonce[SEAL_NONCE_BYTES] = "nonce";

static struct keyring ring_of(uint8_t cluster)
{
    struct keyring k;
    keyring_init(&k, (struct id){.b = {cluster}});
    keyring_add(&k, 1, key_a);
    return k;
}

START_TEST(what_was_sealed_opens_whatever_its_length)
{
    struct keyring k = ring_of(1);
    uint8_t text[100], out[256];
    memset(text, 'x', sizeof(text));
    for (size_t n = 0; n <= sizeof(text); n++) {
        ck_assert_uint_eq(seal_size(n) % 8, 0);
        ck_assert_uint_le(seal_size(n), n + SEAL_OVERHEAD_BYTES);
        seal(&k, SEAL_ENTRY, nonce, text, n, out);
        CLEANUP(freep) uint8_t *plain = NULL;
        size_t len;
        ck_assert_int_eq(unseal(&k, SEAL_ENTRY, out, seal_size(n), &plain, &len, NULL), 0);
        ck_assert_uint_eq(len, n);
        ck_assert_mem_eq(plain, text, n);
    }
}
END_TEST

START_TEST(one_flipped_bit_anywhere_is_noticed)
{
    struct keyring k = ring_of(1);
    uint8_t out[64];
    ck_assert_uint_eq(seal_size(16), 64);
    seal(&k, SEAL_ENTRY, nonce, "sixteen bytes...", 16, out);
    for (size_t bit = 0; bit < sizeof(out) * 8; bit++) {
        out[bit / 8] ^= (uint8_t)(1u << bit % 8);
        uint8_t *plain = NULL;
        size_t len;
        ck_assert_int_lt(unseal(&k, SEAL_ENTRY, out, sizeof(out), &plain, &len, NULL), 0);
        out[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
}
END_TEST

static uint32_t key_of(const uint8_t *envelope)
{
    return envelope[4] | (uint32_t)envelope[5] << 8;
}

START_TEST(a_new_key_seals_only_when_it_is_told_to)
{
    struct keyring k = ring_of(1), before = k;
    uint8_t out[64], *plain = NULL;
    size_t len;
    keyring_add(&k, 2, key_b);
    seal(&k, SEAL_ENTRY, nonce, "x", 1, out);
    ck_assert_uint_eq(key_of(out), 1);
    ck_assert(!keyring_use(&k, 3));
    ck_assert(keyring_use(&k, 2));
    seal(&k, SEAL_ENTRY, nonce, "x", 1, out);
    ck_assert_uint_eq(key_of(out), 2);
    struct err e = {0};
    ck_assert_int_eq(unseal(&before, SEAL_ENTRY, out, seal_size(1), &plain, &len, &e),
                     ERR_NOT_FOUND);
}
END_TEST

START_TEST(the_key_in_use_is_never_dropped)
{
    struct keyring k = ring_of(1);
    uint8_t out[64], *plain = NULL;
    size_t len;
    for (uint32_t id = 2; id < 3 * SEAL_KEYS_MAX; id++)
        keyring_add(&k, id, key_b);
    ck_assert_uint_eq(k.len, SEAL_KEYS_MAX);
    ck_assert(keyring_has(&k, 1) && keyring_has(&k, 3 * SEAL_KEYS_MAX - 1));
    seal(&k, SEAL_ENTRY, nonce, "x", 1, out);
    ck_assert_uint_eq(key_of(out), 1);
    ck_assert_int_eq(unseal(&k, SEAL_ENTRY, out, seal_size(1), &plain, &len, NULL), 0);
    free(plain);
    ck_assert(keyring_use(&k, 3 * SEAL_KEYS_MAX - 1));
    for (uint32_t id = 1000; id < 1000 + SEAL_KEYS_MAX - 1; id++)
        keyring_add(&k, id, key_a);
    seal(&k, SEAL_ENTRY, nonce, "x", 1, out);
    ck_assert_uint_eq(key_of(out), 3 * SEAL_KEYS_MAX - 1); /* its place in the ring has moved */
}
END_TEST

START_TEST(an_old_key_opens_until_it_is_forgotten)
{
    struct keyring k = ring_of(1);
    uint8_t out[64];
    seal(&k, SEAL_ENTRY, nonce, "x", 1, out);
    keyring_add(&k, 2, key_b);
    ck_assert(keyring_use(&k, 2));
    uint8_t *plain = NULL;
    size_t len;
    ck_assert_int_eq(unseal(&k, SEAL_ENTRY, out, seal_size(1), &plain, &len, NULL), 0);
    free(plain);
    for (uint32_t id = 3; id < 3 + SEAL_KEYS_MAX; id++)
        keyring_add(&k, id, key_b);
    struct err e = {0};
    ck_assert_int_eq(unseal(&k, SEAL_ENTRY, out, seal_size(1), &plain, &len, &e), ERR_NOT_FOUND);
    ck_assert_str_eq(e.msg, "encrypted with data key 1, which this manager does not have");
}
END_TEST

START_TEST(another_clusters_data_and_a_snapshot_in_an_entrys_place_do_not_open)
{
    struct keyring one = ring_of(1), two = ring_of(2);
    uint8_t out[64];
    uint8_t *plain = NULL;
    size_t len;
    seal(&one, SEAL_ENTRY, nonce, "x", 1, out);
    ck_assert_int_eq(unseal(&two, SEAL_ENTRY, out, seal_size(1), &plain, &len, NULL), ERR_CORRUPT);
    ck_assert_int_eq(unseal(&one, SEAL_SNAPSHOT, out, seal_size(1), &plain, &len, NULL),
                     ERR_CORRUPT);
}
END_TEST

START_TEST(junk_of_any_length_is_refused)
{
    struct keyring k = ring_of(1);
    uint8_t junk[200], *plain = NULL;
    size_t len;
    seal(&k, SEAL_ENTRY, nonce, junk, 100, junk);
    for (size_t n = 0; n < seal_size(100); n++)
        ck_assert_int_eq(unseal(&k, SEAL_ENTRY, junk, n, &plain, &len, NULL), ERR_CORRUPT);
}
END_TEST

UNIT_MAIN("manager/raft/log/seal", what_was_sealed_opens_whatever_its_length,
          one_flipped_bit_anywhere_is_noticed, a_new_key_seals_only_when_it_is_told_to,
          the_key_in_use_is_never_dropped, an_old_key_opens_until_it_is_forgotten,
          another_clusters_data_and_a_snapshot_in_an_entrys_place_do_not_open,
          junk_of_any_length_is_refused)
