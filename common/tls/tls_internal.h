/* tls_internal.h - what tls.c (the context) and tls_session.c (the connection) share. */
#ifndef COMMON_TLS_INTERNAL_H
#define COMMON_TLS_INTERNAL_H

#include <openssl/ssl.h>
#include <stdatomic.h>

#include "common/tls/tls.h"

struct tls_ctx {
    atomic_uint refs;
    SSL_CTX *ssl;
    bool server;
    enum tls_verify verify;
    bool pinned;
    int64_t expired_grace_s;
    bool ignores_not_before;
    uint8_t root_digest[TLS_DIGEST_BYTES];
    uint8_t *alpn; /* as on the wire: a length byte before each name */
    size_t alpn_len;
    int (*check_peer)(void *arg, X509 *leaf, struct err *e);
    void *arg;
};

/* Called by OpenSSL during a handshake to judge the peer's chain: in tls_session.c, because the
 * verdict in words belongs to the session. */
int tls_session_on_verify(X509_STORE_CTX *store_ctx, void *ctx);

/* Words for the oldest error in OpenSSL's queue, which is emptied. The code is ERR_DENIED if the
 * peer refused us or showed no certificate, else ERR_IO. */
int tls_err(struct err *e, const char *what);

int tls_digest(const X509 *x, uint8_t ret[TLS_DIGEST_BYTES]); /* -1 if OpenSSL cannot */

#endif
