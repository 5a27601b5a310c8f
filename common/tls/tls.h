/* tls.h - what we show to a TLS peer and what we demand of it: keys, roots, protocols. TLS 1.3
 * only, unless asked.
 *
 * A context is made once from PEM texts in memory and never changes; at a certificate's renewal a
 * new one takes its place for new streams, and open streams keep theirs. It is reference counted
 * and may be shared between threads. The only user of the insides is stream*.c, by tls_session.h.
 *
 * No session tickets are sent or kept: each handshake shows and checks certificates anew. */
#ifndef COMMON_TLS_H
#define COMMON_TLS_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

#define TLS_DIGEST_BYTES 32 /* SHA-256 */

enum tls_verify {
    TLS_VERIFY_NONE,    /* anybody; only for what needs no secrets */
    TLS_VERIFY_REQUEST, /* server: a client may come without certificate, but not with a bad one */
    TLS_VERIFY_REQUIRE, /* both sides: a good one or no connection */
};

struct tls_options {
    bool server;
    const char *chain_pem; /* our certificates, leaf first. NULL: a client without one */
    const char *key_pem;
    const char *roots_pem; /* whom we trust: one or more roots; NULL: nobody, unless root_digest */
    enum tls_verify verify;
    bool also_1_2; /* TLS 1.2 too, with ECDHE and AEAD alone: for programs that are not ours */
    /* Both ends are nodes of a swarm. We choose the key exchange groups, not the host's
     * openssl.cnf, and read only ECDSA and RSA keys (common/crypto/libctx.h). */
    bool internal;

    /* Trust on a digest alone, as a joining node has it from the token: the peer's chain must
     * carry a self-signed root whose DER has this SHA-256 (TLS_DIGEST_BYTES), and verify against
     * that root. NULL: off. Not together with roots_pem; implies TLS_VERIFY_REQUIRE. */
    const uint8_t *root_digest;

    /* NULL-terminated, best first. A server picks the client's first match and refuses a client
     * that offers only others; a client that offers none gets none (see stream_alpn()). */
    const char *const *alpn;
    /* A server sends roots_pem after its chain to clients of this protocol, which know the root by
     * its digest alone. NULL: to nobody. */
    const char *roots_for_alpn;

    /* How long after its end a peer's own certificate (not its CA's) still counts; 0: not at all.
     * For peers whose every use is checked elsewhere, so that those who were switched off for long
     * can come back and renew. */
    int64_t expired_grace_s;
    /* Accept certificates, CAs' included, that are not valid yet. For a private CA, which dates
     * nothing ahead on purpose: its clock was wrong then, or ours is now. */
    bool ignores_not_before;

    /* The last word on a peer whose chain is good, during the handshake, so that a refusal is told
     * to the peer: 0, or an error that on_closed() will carry. Runs in the thread of the stream's
     * loop. May be NULL. Not called for a peer without certificate. */
    int (*check_peer)(void *arg, X509 *leaf, struct err *e);
    void *arg;
};

struct tls_ctx;

/* Copies everything. Errors say which of the PEMs is bad, and whether the key fits. */
int tls_ctx_new(struct tls_ctx **ret, const struct tls_options *opt, struct err *e);
struct tls_ctx *tls_ctx_ref(struct tls_ctx *c); /* returns c */
void tls_ctx_unref(struct tls_ctx *c);          /* NULL is fine */
void tls_ctx_unrefp(struct tls_ctx **c);        /* for CLEANUP */

/* A server's handshakes may be worked on by another thread than the stream's, if it has no
 * check_peer: that one may look at what belongs to the loop. */
bool tls_ctx_leaves_loop(const struct tls_ctx *c);

/* SHA-256 over the DER of the first certificate in `pem`: what root_digest is compared with. */
int tls_pem_digest(const char *pem, uint8_t ret[TLS_DIGEST_BYTES], struct err *e);

#endif
