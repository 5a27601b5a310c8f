/* ed25519ph.c - see ed25519ph.h. The group arithmetic is OpenSSL's, which takes curves in
 * Weierstrass form. So each point (x, y) of edwards25519 is mapped there, through the Montgomery
 * form (RFC 7748, 4.1), with A = 486662:
 *
 *     u = (1 + y) / (1 - y)    v = sqrt(-(A + 2)) u / x    (X, Y) = (u + A/3, v)
 *     Y^2 = X^3 + (1 - A^2/3) X + (2 A^3/27 - A/3)
 *
 * All input is public, so nothing here needs to take constant time. */
#include "proto/trust/ed25519ph.h"

#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/sha.h>

#include "common/buf.h"
#include "common/mem.h"

#define POINT_BYTES 32
#define SIGN_BIT    255

enum constant { PRIME, ORDER, EDWARDS_D, THIRD_OF_A, V_FACTOR, CURVE_A, CURVE_B, CONSTANTS };

static const char *const constants[CONSTANTS] = {
    [PRIME] = "7fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffed",
    [ORDER] = "1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed",
    [EDWARDS_D] = "52036cee2b6ffe738cc740797779e89800700a4d4141d8ab75eb4dca135978a3",
    [THIRD_OF_A] = "2aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaad2451",
    [V_FACTOR] = "0f26edf460a006bbd27b08dc03fc4f7ec5a1d3d14b7d1a82cc6e04aaff457e06",
    [CURVE_A] = "2aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa984914a144",
    [CURVE_B] = "7b425ed097b425ed097b425ed097b425ed097b425ed097b4260b5e9c7710c864",
};

enum point { BASE, KEY, COMMITMENT, LEFT, RIGHT, POINTS };

struct curve {
    BN_CTX *ctx;
    BIGNUM *n[CONSTANTS];
    EC_GROUP *group;
    EC_POINT *points[POINTS];
};

static bool curve_init(struct curve *c)
{
    c->ctx = BN_CTX_new();
    for (size_t i = 0; i < CONSTANTS; i++)
        if (c->ctx == NULL || BN_hex2bn(&c->n[i], constants[i]) == 0)
            return false;
    c->group = EC_GROUP_new_curve_GFp(c->n[PRIME], c->n[CURVE_A], c->n[CURVE_B], c->ctx);
    for (size_t i = 0; i < POINTS; i++)
        if (c->group == NULL || (c->points[i] = EC_POINT_new(c->group)) == NULL)
            return false;
    return true;
}

static void curve_done(struct curve *c)
{
    for (size_t i = 0; i < POINTS; i++)
        EC_POINT_free(c->points[i]);
    EC_GROUP_free(c->group);
    for (size_t i = 0; i < CONSTANTS; i++)
        BN_free(c->n[i]);
    BN_CTX_free(c->ctx);
}

/* dividend /= divisor, which is overwritten. False if that is 0. */
static bool divide(const struct curve *c, BIGNUM *dividend, BIGNUM *divisor)
{
    return BN_mod_inverse(divisor, divisor, c->n[PRIME], c->ctx) != NULL &&
           BN_mod_mul(dividend, dividend, divisor, c->n[PRIME], c->ctx);
}

/* RFC 8032, 5.1.3: x^2 = (y^2 - 1) / (d y^2 + 1). `t` is scratch. */
static bool decode(const struct curve *c, const uint8_t bytes[POINT_BYTES], BIGNUM *x, BIGNUM *y,
                   BIGNUM *t)
{
    const BIGNUM *p = c->n[PRIME], *one = BN_value_one();
    if (BN_lebin2bn(bytes, POINT_BYTES, y) == NULL)
        return false;
    int is_odd = BN_is_bit_set(y, SIGN_BIT);
    return (!is_odd || BN_clear_bit(y, SIGN_BIT)) && BN_cmp(y, p) < 0 &&
           BN_mod_sqr(x, y, p, c->ctx) && BN_mod_mul(t, x, c->n[EDWARDS_D], p, c->ctx) &&
           BN_mod_add(t, t, one, p, c->ctx) && BN_mod_sub(x, x, one, p, c->ctx) &&
           divide(c, x, t) && BN_copy(t, x) != NULL && BN_mod_sqrt(x, t, p, c->ctx) != NULL &&
           (BN_is_odd(x) == is_odd || BN_sub(x, p, x));
}

/* The two points with x = 0, which no signer produces, are refused. */
static bool read_point(const struct curve *c, const uint8_t bytes[POINT_BYTES], enum point to)
{
    const BIGNUM *p = c->n[PRIME], *one = BN_value_one();
    BN_CTX_start(c->ctx);
    BIGNUM *x = BN_CTX_get(c->ctx), *y = BN_CTX_get(c->ctx), *u = BN_CTX_get(c->ctx);
    BIGNUM *v = BN_CTX_get(c->ctx), *t = BN_CTX_get(c->ctx);
    bool is_point = t != NULL && decode(c, bytes, x, y, t) && BN_mod_add(u, one, y, p, c->ctx) &&
                    BN_mod_sub(t, one, y, p, c->ctx) && divide(c, u, t) &&
                    BN_mod_mul(v, u, c->n[V_FACTOR], p, c->ctx) && divide(c, v, x) &&
                    BN_mod_add(u, u, c->n[THIRD_OF_A], p, c->ctx) &&
                    EC_POINT_set_affine_coordinates(c->group, c->points[to], u, v, c->ctx);
    BN_CTX_end(c->ctx);
    return is_point;
}

/* SHA-512(dom2(1, "") || R || A || SHA-512(M)) */
static void hash_challenge(const uint8_t *key, const void *message, size_t n,
                           const uint8_t *signature, uint8_t ret[SHA512_DIGEST_LENGTH])
{
    static const uint8_t is_prehashed_without_context[] = {1, 0};
    CLEANUP(buf_done) struct buf input = {0};
    buf_adds(&input, "SigEd25519 no Ed25519 collisions");
    buf_add(&input, is_prehashed_without_context, sizeof(is_prehashed_without_context));
    buf_add(&input, signature, POINT_BYTES);
    buf_add(&input, key, ED25519_KEY_BYTES);
    buf_add(&input, SHA512(message, n, ret), SHA512_DIGEST_LENGTH);
    SHA512(input.data, input.len, ret);
}

/* [S]B = R + [k]A */
static bool equation_holds(const struct curve *c, const uint8_t *s_bytes, const uint8_t *challenge)
{
    EC_POINT *const *points = c->points;
    BN_CTX_start(c->ctx);
    BIGNUM *s = BN_CTX_get(c->ctx), *k = BN_CTX_get(c->ctx);
    bool holds = k != NULL && BN_lebin2bn(s_bytes, POINT_BYTES, s) != NULL &&
                 BN_cmp(s, c->n[ORDER]) < 0 &&
                 BN_lebin2bn(challenge, SHA512_DIGEST_LENGTH, k) != NULL &&
                 BN_nnmod(k, k, c->n[ORDER], c->ctx) &&
                 EC_POINT_mul(c->group, points[LEFT], NULL, points[BASE], s, c->ctx) &&
                 EC_POINT_mul(c->group, points[RIGHT], NULL, points[KEY], k, c->ctx) &&
                 EC_POINT_add(c->group, points[RIGHT], points[RIGHT], points[COMMITMENT], c->ctx) &&
                 EC_POINT_cmp(c->group, points[LEFT], points[RIGHT], c->ctx) == 0;
    BN_CTX_end(c->ctx);
    return holds;
}

bool ed25519ph_verifies(const uint8_t key[ED25519_KEY_BYTES], const void *message, size_t n,
                        const uint8_t signature[ED25519_SIGNATURE_BYTES])
{
    CLEANUP(curve_done) struct curve c = {0};
    uint8_t base[POINT_BYTES], challenge[SHA512_DIGEST_LENGTH];
    memset(base, 0x66, sizeof(base)); /* y = 4/5 */
    base[0] = 0x58;
    hash_challenge(key, message, n, signature, challenge);
    return curve_init(&c) && read_point(&c, base, BASE) && read_point(&c, key, KEY) &&
           read_point(&c, signature, COMMITMENT) &&
           equation_holds(&c, signature + POINT_BYTES, challenge);
}
