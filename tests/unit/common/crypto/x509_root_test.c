/* x509_root_test.c - tests common/crypto/x509_root.c */
#include "common/crypto/x509_root.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "common/crypto/x509_internal.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define DAY_S  INT64_C(86400)
#define NOW_S  (20000 * DAY_S)
#define NOW_NS (NOW_S * 1000000000)

/* What differs from a good root. */
struct wish {
    const char *curve, *constraints, *usage, *names;
    size_t rsa_bits;
    bool without_key_id, is_signed_by_another;
    int64_t from_days, days;
};

static char *pem, *key;

static void given_root(struct wish w)
{
    CLEANUP(pkey_freep)
    EVP_PKEY *k = w.rsa_bits != 0 ? EVP_PKEY_Q_keygen(NULL, NULL, "RSA", w.rsa_bits)
                                  : EVP_EC_gen(w.curve != NULL ? w.curve : "P-256");
    CLEANUP(pkey_freep) EVP_PKEY *another = EVP_EC_gen("P-256");
    CLEANUP(x509_freep) X509 *c = X509_new();
    X509_set_version(c, X509_VERSION_3);
    ASN1_TIME_set(X509_getm_notBefore(c), NOW_S + w.from_days * DAY_S);
    ASN1_TIME_set(X509_getm_notAfter(c), NOW_S + (w.days != 0 ? w.days : 400) * DAY_S);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(c), "CN", MBSTRING_UTF8,
                               (const uint8_t *)"ours", -1, -1, 0);
    X509_set_issuer_name(c, X509_get_subject_name(c));
    X509_set_pubkey(c, k);
    ck_assert(x509_add_extension(c, c, NID_basic_constraints,
                                 w.constraints != NULL ? w.constraints : "CA:TRUE"));
    ck_assert(w.usage == NULL || x509_add_extension(c, c, NID_key_usage, w.usage));
    ck_assert(w.names == NULL || x509_add_extension(c, c, NID_name_constraints, w.names));
    ck_assert(w.without_key_id || x509_add_extension(c, c, NID_subject_key_identifier, "hash"));
    ck_assert_int_gt(X509_sign(c, w.is_signed_by_another ? another : k, EVP_sha256()), 0);
    free(pem);
    free(key);
    ck_assert_int_eq(x509_to_pem(c, &pem, NULL), 0);
    ck_assert_int_eq(x509_key_to_pem(k, &key, NULL), 0);
}

static void end(void)
{
    free(STEAL(pem));
    free(STEAL(key));
}

static void then_refused(const char *certificate, const char *its_key, const char *words)
{
    struct err e = {0};
    char *a = NULL, *b = NULL;
    ck_assert_int_eq(x509_root_accept(certificate, its_key, NOW_NS, &a, &b, &e), ERR_INVALID);
    ck_assert_msg(strstr(e.msg, words) != NULL, "%s", e.msg);
    ck_assert(a == NULL && b == NULL);
}

START_TEST(a_good_root_is_taken_without_what_stands_around_it)
{
    const struct wish good[] = {{0}, {.curve = "P-384"}, {.rsa_bits = 2048}, {.days = 2900000}};
    for (size_t i = 0; i < ARRAY_SIZE(good); i++) {
        struct err e = {0};
        CLEANUP(freep) char *taken = NULL;
        CLEANUP(freep) char *taken_key = NULL;
        given_root(good[i]);
        CLEANUP(freep) char *both = xasprintf("words\n%s%s", pem, key);
        ck_assert_msg(x509_root_accept(both, both, NOW_NS, &taken, &taken_key, &e) == 0, "%s",
                      e.msg);
        ck_assert_str_eq(taken, pem); /* which everybody is shown */
        ck_assert_str_eq(taken_key, key);
    }
    end();
}
END_TEST

START_TEST(each_flaw_of_a_root_is_named)
{
    const struct {
        struct wish wish;
        const char *words;
    } bad[] = {
        {{.curve = "P-224"}, "secp224r1 with 224 bits"},
        {{.rsa_bits = 1024}, "RSA with 1024 bits"},
        {{.constraints = "CA:FALSE"}, "is not a CA certificate"},
        {{.constraints = "CA:TRUE,pathlen:0"}, "pathlen:0"},
        {{.usage = "digitalSignature"}, "keyCertSign"},
        {{.names = "permitted;DNS:example.com"}, "nameConstraints"},
        {{.without_key_id = true}, "subjectKeyIdentifier"},
        {{.is_signed_by_another = true}, "not an intermediate"},
        {{.from_days = 1}, "not valid before"},
        {{.days = 364}, "expires too soon"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        given_root(bad[i].wish);
        then_refused(pem, key, bad[i].words);
    }
    end();
}
END_TEST

START_TEST(texts_that_are_no_root_and_its_key_are_refused)
{
    given_root((struct wish){0});
    CLEANUP(freep) char *other_key = STEAL(key);
    given_root((struct wish){0});
    CLEANUP(freep) char *two = xasprintf("%s%s", pem, pem);
    then_refused("", key, "certificate cannot be read");
    then_refused(pem, pem, "key cannot be read");
    then_refused(two, key, "multiple certificates");
    then_refused(pem, other_key, "does not match the CA key");

    CLEANUP(pkey_freep) EVP_PKEY *k = x509_load_key(key, NULL);
    CLEANUP(bio_freep) BIO *b = BIO_new(BIO_s_mem());
    char *locked;
    ck_assert(PEM_write_bio_PKCS8PrivateKey(b, k, EVP_aes_128_cbc(), "word", 4, NULL, NULL) == 1);
    BIO_write(b, "", 1);
    BIO_get_mem_data(b, &locked);
    then_refused(pem, locked, "without a passphrase");
    end();
}
END_TEST

UNIT_MAIN("common/x509_root", a_good_root_is_taken_without_what_stands_around_it,
          each_flaw_of_a_root_is_named, texts_that_are_no_root_and_its_key_are_refused)
