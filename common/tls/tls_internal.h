/* tls_internal.h - what contexts (tls.c) and sessions (tls_session.c) share. */
#ifndef COMMON_TLS_INTERNAL_H
#define COMMON_TLS_INTERNAL_H

#include <openssl/ssl.h>
#include <stdatomic.h>

#include "common/err.h"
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
    char *roots_for_alpn;
    STACK_OF(X509) * roots; /* for clients of that protocol */
    OSSL_LIB_CTX *libctx;
    _Atomic(const char *) refused_hint;
    struct tls_ctx *original; /* of one with a hint: it owns everything but `alpn` */
    int (*check_peer)(void *arg, X509 *leaf, struct err *e);
    void *arg;
};

/* ---- tls.c ---- */

/* -1 if OpenSSL fails. */
int tls_digest(const X509 *x, uint8_t ret[TLS_DIGEST_BYTES]);
/* Describes the oldest error in OpenSSL's queue, which is emptied. The code is ERR_DENIED if the
 * peer refused us or showed no certificate, else ERR_IO. */
int tls_err(struct err *e, const char *what);

/* ---- tls_session.c ---- */

/* Called by OpenSSL during a handshake to verify the peer's chain. */
int tls_session_on_verify(X509_STORE_CTX *sc, void *ctx);
/* Records why the handshake of `ssl` is about to fail. */
void tls_session_refuse_hint(SSL *ssl, const char *hint);

#endif
