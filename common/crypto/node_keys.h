/* node_keys.h - a node's private keys, as one PEM text.
 *
 *     [TLS key] [the TLS key before it] [identity key]
 *
 * The node's id is made from its identity key, which never changes. At first that is also its TLS
 * key, and the text holds nothing else. From a root rotation on (RootCa.changes_keys), each
 * certificate is for a new TLS key and carries a delegation: the identity key's signature of that
 * key. To act as a node, one therefore needs a signature by its identity key and one by the current
 * root. A former manager has only a root key, and a copy of a disk has only a root that is gone.
 *
 * Whatever loads a key from the text gets the first. Texts that are returned are the caller's, for
 * x509_wipe_free(). */
#ifndef COMMON_CRYPTO_NODE_KEYS_H
#define COMMON_CRYPTO_NODE_KEYS_H

#include <stdbool.h>

#include "common/err.h"

/* Borrowed from `keys_pem`; that itself if it has one key. */
const char *node_keys_identity(const char *keys_pem);

/* A new TLS key, followed by all of `keys_pem`. */
int node_keys_extend(const char *keys_pem, char **ret_pem, struct err *e);

/* The key of the certificate and the identity key, without any other. ERR_INVALID: no key belongs
 * to the certificate. */
int node_keys_select(const char *keys_pem, const char *certificate_pem, char **ret_pem,
                     struct err *e);

#endif
