/* x509_internal.h - OpenSSL's objects, as x509.c and x509_root.c both handle them. */
#ifndef COMMON_X509_INTERNAL_H
#define COMMON_X509_INTERNAL_H

#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <stdbool.h>

#include "common/err.h"
#include "common/id.h"

static inline void pkey_freep(EVP_PKEY **p)
{
    EVP_PKEY_free(*p);
}

static inline void x509_freep(X509 **p)
{
    X509_free(*p);
}

static inline void bio_freep(BIO **p)
{
    BIO_free(*p);
}

/* OpenSSL's reason for the last failure, and its queue emptied. */
int x509_error(struct err *e, int code, const char *what);

/* The first one in the text, the caller's; NULL: `e` says why. A key with a passphrase is none. */
EVP_PKEY *x509_load_key(const char *pem, struct err *e);
X509 *x509_load(const char *pem, struct err *e);
int x509_to_pem(X509 *c, char **ret_pem, struct err *e);
int x509_key_to_pem(EVP_PKEY *key, char **ret_pem, struct err *e);

/* `value` as in openssl.cnf. */
bool x509_add_extension(X509 *c, X509 *issuer, int nid, const char *value);

/* A delegation (node_keys.h) is an endorsement with a label and an extension of its own. `key` is
 * the first half of the digest of the key that it is for. */

/* The caller's; NULL: `e` says why. */
X509_EXTENSION *delegation_new(const char *identity_key_pem, struct id key, struct err *e);
/* Borrowed from `extensions`, which may be NULL. NULL: there is none. */
X509_EXTENSION *delegation_find(const STACK_OF(X509_EXTENSION) * extensions);
/* False unless it is a valid delegation to `key`. */
bool delegation_verify(X509_EXTENSION *x, struct id key, struct id *ret_node);

#endif
