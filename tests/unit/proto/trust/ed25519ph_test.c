/* ed25519ph_test.c - tests proto/trust/ed25519ph.c with the vector of RFC 8032, 7.3. */
#include "proto/trust/ed25519ph.h"

#include <string.h>

#include "common/text/hex.h"
#include "tests/lib/unit.h"

static uint8_t key[ED25519_KEY_BYTES], signature[ED25519_SIGNATURE_BYTES];

static void parse(const char *hex, uint8_t *out, size_t n)
{
    size_t len = 0;
    ck_assert(hex_parse(hex, out, n, &len) && len == n);
}

static bool verifies(void)
{
    return ed25519ph_verifies(key, "abc", 3, signature);
}

static void given_vector(void)
{
    parse("ec172b93ad5e563bf4932c70e1245034c35467ef2efd4d64ebf819683467e2bf", key, sizeof(key));
    parse("98a70222f0b8121aa9d30f813d683f809e462b469c7ff87639499bb94e6dae41"
          "31f85042463c2a355a2003d062adf5aaa10b8c61e636062aaad11c2a26083406",
          signature, sizeof(signature));
    ck_assert(verifies());
}

START_TEST(no_bit_of_the_key_or_the_signature_may_change)
{
    given_vector();
    ck_assert(!ed25519ph_verifies(key, "abd", 3, signature));
    for (size_t bit = 0; bit < 8 * (sizeof(key) + sizeof(signature)); bit++) {
        uint8_t *byte = bit / 8 < sizeof(key) ? &key[bit / 8] : &signature[bit / 8 - sizeof(key)];
        *byte ^= (uint8_t)(1U << bit % 8);
        ck_assert_msg(!verifies(), "bit %zu", bit);
        *byte ^= (uint8_t)(1U << bit % 8);
    }
}
END_TEST

START_TEST(a_scalar_beyond_the_order_and_the_neutral_point_are_refused)
{
    uint8_t order[32];
    given_vector();
    parse("edd3f55c1a631258d69cf7a2def9de1400000000000000000000000000000010", order, sizeof(order));
    for (unsigned i = 0, carry = 0; i < sizeof(order); i++, carry >>= 8) {
        carry += (unsigned)signature[32 + i] + order[i];
        signature[32 + i] = (uint8_t)carry;
    }
    ck_assert(!verifies());
    memset(key, 0, sizeof(key));
    memset(signature, 0, sizeof(signature));
    key[0] = signature[0] = 1; /* [0]B = O + [k]O */
    ck_assert(!verifies());
}
END_TEST

UNIT_MAIN("proto/trust/ed25519ph", no_bit_of_the_key_or_the_signature_may_change,
          a_scalar_beyond_the_order_and_the_neutral_point_are_refused)
