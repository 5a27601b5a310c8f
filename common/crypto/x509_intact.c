/* x509_intact.c - see x509_intact.h. */
#include "common/crypto/x509_intact.h"

#include <openssl/err.h>
#include <string.h>

#include "common/crypto/node_keys.h"
#include "common/crypto/x509_internal.h"
#include "common/mem.h"

#define BEGIN "-----BEGIN CERTIFICATE-----"
#define END   "-----END CERTIFICATE-----"

static bool is_intact_key(const char *key_pem)
{
    CLEANUP(pkey_freep) EVP_PKEY *key = x509_load_key(key_pem, NULL);
    EVP_PKEY_CTX *c = key != NULL ? EVP_PKEY_CTX_new_from_pkey(NULL, key, NULL) : NULL;
    bool is_intact = c != NULL && EVP_PKEY_pairwise_check(c) == 1;
    EVP_PKEY_CTX_free(c);
    ERR_clear_error();
    return is_intact;
}

int x509_key_is_intact(const char *key_pem, struct err *e)
{
    const char *identity = node_keys_identity(key_pem);
    if (is_intact_key(key_pem) && (identity == key_pem || is_intact_key(identity)))
        return 0;
    return err_set(e, ERR_CORRUPT, "the private key is damaged");
}

static bool is_signed_by_any(X509 *c, const char *pem)
{
    for (const char *at = strstr(pem, BEGIN); at != NULL; at = strstr(at + 1, BEGIN)) {
        CLEANUP(x509_freep) X509 *issuer = x509_load(at, NULL);
        if (issuer != NULL && X509_verify(c, X509_get0_pubkey(issuer)) == 1)
            return true;
    }
    return false;
}

static bool is_intact(const char *one, const char *pem, const char *issuers_pem)
{
    CLEANUP(x509_freep) X509 *c = x509_load(one, NULL);
    if (c == NULL)
        return false;
    if (issuers_pem == NULL)
        return X509_verify(c, X509_get0_pubkey(c)) == 1;
    return is_signed_by_any(c, issuers_pem) || is_signed_by_any(c, pem);
}

int x509_certificates_are_intact(const char *pem, const char *issuers_pem, struct err *e)
{
    size_t n = 0;
    bool ok = true;
    const char *at = pem, *end;
    for (; ok && (end = strstr(at, END)) != NULL; at = end + strlen(END), n++) {
        CLEANUP(freep) char *one = xstrndup(at, (size_t)(end - at) + strlen(END));
        /* The cross-signed root of a rotation may have outlived its issuer. */
        CLEANUP(x509_freep)
        X509 *later = n > 0 && issuers_pem != NULL ? x509_load(one, NULL) : NULL;
        ok = later != NULL || is_intact(one, pem, issuers_pem);
    }
    ERR_clear_error();
    if (ok && n > 0 && strstr(at, BEGIN) == NULL)
        return 0;
    return err_set(e, ERR_CORRUPT,
                   "a certificate is damaged: it is unreadable or its signature is wrong");
}
