/* libctx_test.c - tests common/crypto/libctx.c, and that the loaders of x509.c do not depend on
 * what it leaves out. */
#include "common/crypto/libctx.h"

#include <openssl/decoder.h>
#include <openssl/pem.h>

#include "common/crypto/x509.h"
#include "common/crypto/x509_internal.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

static void count(OSSL_DECODER *decoder, void *arg)
{
    (void)decoder;
    ++*(unsigned *)arg;
}

START_TEST(it_has_few_decoders_where_openssl_does_not_cache_them)
{
    unsigned decoders = 0;
    if (OpenSSL_version_num() >= 0x30200000 || EVP_default_properties_is_fips_enabled(NULL) != 0) {
        ck_assert_ptr_null(libctx_internal());
        return;
    }
    OSSL_DECODER_do_all_provided(libctx_internal(), count, &decoders);
    ck_assert_uint_eq(decoders, 5);
}
END_TEST

static void then_loads(EVP_PKEY *take)
{
    CLEANUP(pkey_freep) EVP_PKEY *key = take;
    CLEANUP(freep) char *key_pem = NULL;
    CLEANUP(freep) char *pem = NULL;
    CLEANUP(x509_freep) X509 *c = X509_new();
    ck_assert(X509_gmtime_adj(X509_getm_notBefore(c), 0) != NULL &&
              X509_gmtime_adj(X509_getm_notAfter(c), 1) != NULL);
    ck_assert(X509_set_pubkey(c, key) == 1 && X509_sign(c, key, NULL) > 0);
    ck_assert(x509_key_to_pem(key, &key_pem, NULL) == 0 && x509_to_pem(c, &pem, NULL) == 0);
    ck_assert_int_eq(x509_check_pair(pem, key_pem, NULL), 0);
}

START_TEST(keys_and_certificates_of_any_type_load)
{
    then_loads(EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-384"));
    then_loads(EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)1024));
    then_loads(EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"));
}
END_TEST

UNIT_MAIN("common/libctx", it_has_few_decoders_where_openssl_does_not_cache_them,
          keys_and_certificates_of_any_type_load)
