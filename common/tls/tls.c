/* tls.c - TLS contexts (tls.h), and sessions (tls_session.h): an SSL between two memory BIOs, and
 * the verification of the peer. */
#include "common/tls/tls.h"

#include <arpa/inet.h>
#include <assert.h>
#include <openssl/buffer.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>
#include <time.h>

#include "common/buf.h"
#include "common/crypto/libctx.h"
#include "common/crypto/x509_internal.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/tls/tls_hint.h"
#include "common/tls/tls_session.h"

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

static int tls_session_on_verify(X509_STORE_CTX *sc, void *ctx);
static void tls_session_refuse_hint(SSL *ssl, const char *hint);
static int tls_err(struct err *e, const char *what);
static int tls_digest(const X509 *x, uint8_t ret[TLS_DIGEST_BYTES]);
static int use_groups(SSL_CTX *ssl, struct err *e);
static int use_chain(struct tls_ctx *c, const char *pem, struct err *e);
static int use_key(struct tls_ctx *c, const char *pem, struct err *e);
static int use_roots(struct tls_ctx *c, const char *pem, struct err *e);
static int use_alpn(struct tls_ctx *c, const char *const *names, struct err *e);

int tls_ctx_new(struct tls_ctx **ret, const struct tls_options *opt, struct err *e)
{
    assert(opt->root_digest == NULL || opt->roots_pem == NULL);
    CLEANUP(tls_ctx_unrefp) struct tls_ctx *c = xcalloc(1, sizeof(*c));
    atomic_init(&c->refs, 1);
    c->server = opt->server;
    c->verify = opt->root_digest != NULL ? TLS_VERIFY_REQUIRE : opt->verify;
    c->expired_grace_s = opt->expired_grace_s;
    c->ignores_not_before = opt->ignores_not_before;
    c->check_peer = opt->check_peer;
    c->arg = opt->arg;
    c->libctx = opt->internal ? libctx_internal() : NULL;
    if (opt->roots_for_alpn != NULL) {
        c->roots_for_alpn = xstrdup(opt->roots_for_alpn);
        c->roots = sk_X509_new_null();
    }
    if (opt->root_digest != NULL) {
        c->pinned = true;
        memcpy(c->root_digest, opt->root_digest, TLS_DIGEST_BYTES);
    }

    ERR_clear_error();
    c->ssl =
        SSL_CTX_new_ex(c->libctx, NULL, opt->server ? TLS_server_method() : TLS_client_method());
    if (c->ssl == NULL || SSL_CTX_set_min_proto_version(c->ssl, TLS1_3_VERSION) != 1)
        return tls_err(e, "create a TLS context");
    if (opt->also_1_2 && (SSL_CTX_set_min_proto_version(c->ssl, TLS1_2_VERSION) != 1 ||
                          SSL_CTX_set_cipher_list(c->ssl, "ECDHE+AESGCM:ECDHE+CHACHA20") != 1))
        return tls_err(e, "allow TLS 1.2");
    if (opt->internal && use_groups(c->ssl, e) < 0)
        return ERR_IO;
    SSL_CTX_set_mode(c->ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_clear_mode(c->ssl, SSL_MODE_AUTO_RETRY); /* see tls_session_read() */
    /* Plain text is wiped when it was read: it may be a secret. */
    SSL_CTX_set_options(c->ssl,
                        SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_CLEANSE_PLAINTEXT);
    SSL_CTX_set_session_cache_mode(c->ssl, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_num_tickets(c->ssl, 0); /* cannot fail: it stores a number */
    SSL_CTX_set_cert_verify_callback(c->ssl, tls_session_on_verify, c);
    SSL_CTX_set_verify(c->ssl,
                       c->verify == TLS_VERIFY_NONE ? SSL_VERIFY_NONE
                       : c->verify == TLS_VERIFY_REQUEST
                           ? SSL_VERIFY_PEER
                           : SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                       NULL);

    if (opt->server && opt->chain_pem == NULL)
        return err_set(e, ERR_INVALID, "a TLS server needs a certificate");
    if (opt->chain_pem != NULL && use_chain(c, opt->chain_pem, e) < 0)
        return err_wrap(e, "certificate");
    if (opt->chain_pem != NULL && use_key(c, opt->key_pem, e) < 0)
        return err_wrap(e, "private key");
    if (opt->roots_pem != NULL && use_roots(c, opt->roots_pem, e) < 0)
        return err_wrap(e, "trusted roots");
    if (opt->alpn != NULL && use_alpn(c, opt->alpn, e) < 0)
        return e != NULL ? e->code : ERR_INVALID;
    *ret = STEAL(c);
    return 0;
}

struct tls_ctx *tls_ctx_ref(struct tls_ctx *c)
{
    unsigned before = atomic_fetch_add(&c->refs, 1);
    assert(before > 0);
    return c;
}

void tls_ctx_unref(struct tls_ctx *c)
{
    if (c == NULL || atomic_fetch_sub(&c->refs, 1) != 1)
        return;
    if (c->original != NULL) {
        tls_ctx_unref(c->original);
    } else {
        SSL_CTX_free(c->ssl);
        sk_X509_pop_free(c->roots, X509_free);
        free(c->roots_for_alpn);
    }
    free(c->alpn);
    free(c);
}

void tls_ctx_unrefp(struct tls_ctx **c)
{
    tls_ctx_unref(*c);
}

bool tls_ctx_leaves_loop(const struct tls_ctx *c)
{
    return c->server && c->check_peer == NULL;
}

struct tls_ctx *tls_ctx_with_hint(struct tls_ctx *client, const char *hint)
{
    uint8_t len = (uint8_t)strlen(hint);
    struct buf wire = {0};
    assert(!client->server && client->alpn_len > 0 && len == strlen(hint));
    buf_add(&wire, client->alpn, client->alpn_len);
    buf_add(&wire, &len, 1);
    buf_add(&wire, hint, len);
    struct tls_ctx *c = xmemdup(client, sizeof(*c));
    atomic_init(&c->refs, 1);
    c->original = tls_ctx_ref(client);
    c->alpn = wire.data;
    c->alpn_len = wire.len;
    return c;
}

void tls_ctx_refuse_hint(struct tls_ctx *server, const char *hint)
{
    assert(server->server);
    atomic_store(&server->refused_hint, hint);
}

static BIO *bio_of(const char *pem)
{
    BIO *b = BIO_new_mem_buf(pem, -1);
    if (b == NULL)
        abort(); /* out of memory, like mem.c */
    return b;
}

int tls_pem_digest(const char *pem, uint8_t ret[TLS_DIGEST_BYTES], struct err *e)
{
    CLEANUP(bio_freep) BIO *b = bio_of(pem);
    CLEANUP(x509_freep) X509 *x = PEM_read_bio_X509(b, NULL, NULL, NULL);
    if (x == NULL || tls_digest(x, ret) < 0)
        return tls_err(e, "no certificate in the PEM text");
    return 0;
}

/* A host's openssl.cnf may prefer P-384, which makes a handshake ten times as expensive, and after
 * a failover every node needs one. A client sends a key share for its first group, or for those
 * with a star, and a server takes any that it lists: so the slow groups stay for older nodes, and
 * only a FIPS server needs a second round trip, with a client that is not one. From 3.5 on OpenSSL
 * has hybrid post-quantum groups, and a syntax for them (SSL_CTX_set1_groups_list(3)). */
static int use_groups(SSL_CTX *ssl, struct err *e)
{
    static const struct {
        unsigned long version_min;
        bool fips_approved;
        const char *list;
    } choices[] = {
        {0x30500000, false, "*X25519MLKEM768:?SecP256r1MLKEM768/*X25519:P-256:P-384:?P-521"},
        {0x30500000, true, "?*SecP256r1MLKEM768/*P-256:P-384:?P-521"},
        {0, false, "X25519:P-256:P-384:P-521"},
        {0, true, "P-256:P-384:P-521"},
    };
    bool is_fips = EVP_default_properties_is_fips_enabled(NULL) != 0;
    for (size_t i = 0; i < ARRAY_SIZE(choices); i++) {
        if (OpenSSL_version_num() < choices[i].version_min ||
            (is_fips && !choices[i].fips_approved))
            continue;
        ERR_clear_error();
        if (SSL_CTX_set1_groups_list(ssl, choices[i].list) == 1)
            return 0;
    }
    return tls_err(e, "set the key exchange groups");
}

/* Reads the next certificate; NULL in *ret at the end of the text. */
static int next_certificate(OSSL_LIB_CTX *libctx, BIO *b, X509 **ret, struct err *e)
{
    CLEANUP(x509_freep) X509 *x = X509_new_ex(libctx, NULL);
    *ret = PEM_read_bio_X509(b, &x, NULL, NULL) != NULL ? STEAL(x) : NULL;
    if (*ret != NULL)
        return 0;
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        (void)tls_err(e, "invalid PEM");
        return e != NULL ? (e->code = ERR_INVALID) : ERR_INVALID;
    }
    ERR_clear_error(); /* no further BEGIN line: the end */
    return 0;
}

/* Hands each certificate of `pem` to `add`, which returns 1 as OpenSSL does. At least one must be
 * there. */
static int each_certificate(struct tls_ctx *c, const char *pem,
                            int (*add)(struct tls_ctx *c, X509 *x, size_t nth), struct err *e)
{
    CLEANUP(bio_freep) BIO *b = bio_of(pem);
    for (size_t n = 0;; n++) {
        CLEANUP(x509_freep) X509 *x = NULL;
        int rv = next_certificate(c->libctx, b, &x, e);
        if (rv < 0)
            return rv;
        if (x == NULL)
            return n > 0 ? 0 : err_set(e, ERR_INVALID, "no certificate in the PEM text");
        if (add(c, x, n) != 1)
            return tls_err(e, "refused by OpenSSL");
    }
}

/* The first is the leaf, the others are shown with it. */
static int add_to_chain(struct tls_ctx *c, X509 *x, size_t nth)
{
    return nth == 0 ? SSL_CTX_use_certificate(c->ssl, x) : (int)SSL_CTX_add1_chain_cert(c->ssl, x);
}

static int use_chain(struct tls_ctx *c, const char *pem, struct err *e)
{
    return each_certificate(c, pem, add_to_chain, e);
}

static int no_passphrase(char *buf, int size, int rwflag, void *arg)
{
    (void)buf, (void)size, (void)rwflag, (void)arg;
    return -1; /* else OpenSSL would ask on the terminal */
}

static int use_key(struct tls_ctx *c, const char *pem, struct err *e)
{
    if (pem == NULL)
        return err_set(e, ERR_INVALID, "missing");
    CLEANUP(bio_freep) BIO *b = bio_of(pem);
    EVP_PKEY *key = c->libctx != NULL ? x509_load_key(pem, NULL)
                                      : PEM_read_bio_PrivateKey(b, NULL, no_passphrase, NULL);
    int ok = key != NULL && SSL_CTX_use_PrivateKey(c->ssl, key) == 1 &&
             SSL_CTX_check_private_key(c->ssl) == 1;
    EVP_PKEY_free(key);
    if (ok)
        return 0;
    (void)tls_err(e, key == NULL ? "invalid PEM" : "does not match the certificate");
    return e != NULL ? (e->code = ERR_INVALID) : ERR_INVALID;
}

static int add_to_roots(struct tls_ctx *c, X509 *x, size_t nth)
{
    (void)nth;
    if (c->roots_for_alpn != NULL && X509_add_cert(c->roots, x, X509_ADD_FLAG_UP_REF) != 1)
        return 0;
    return X509_STORE_add_cert(SSL_CTX_get_cert_store(c->ssl), x);
}

static int use_roots(struct tls_ctx *c, const char *pem, struct err *e)
{
    return each_certificate(c, pem, add_to_roots, e);
}

/* Begins anew from the context's chain: after a HelloRetryRequest the protocol is chosen twice. */
static int add_roots_to_chain(const struct tls_ctx *c, SSL *ssl)
{
    STACK_OF(X509) *chain = NULL;
    bool ok = SSL_CTX_get0_chain_certs(c->ssl, &chain) == 1 && SSL_set1_chain(ssl, chain) == 1;
    for (int i = 0; ok && i < sk_X509_num(c->roots); i++)
        ok = SSL_add1_chain_cert(ssl, sk_X509_value(c->roots, i)) == 1;
    return ok;
}

static bool is_offered(const char *name, const uint8_t *wire, size_t wire_len)
{
    size_t n = strlen(name);
    for (size_t at = 0; at + 1 + n <= wire_len; at += 1 + (size_t)wire[at])
        if (wire[at] == n && memcmp(wire + at + 1, name, n) == 0)
            return true;
    return false;
}

static int on_alpn(SSL *ssl, const unsigned char **out, unsigned char *out_len,
                   const unsigned char *in, unsigned in_len, void *arg)
{
    const struct tls_ctx *c = arg;
    unsigned char *chosen = NULL;
    const char *hint = atomic_load(&c->refused_hint);
    if (hint != NULL && is_offered(hint, in, in_len)) {
        tls_session_refuse_hint(ssl, hint);
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    }
    if (SSL_select_next_proto(&chosen, out_len, c->alpn, (unsigned)c->alpn_len, in, in_len) !=
        OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    *out = chosen;
    bool needs_roots = c->roots_for_alpn != NULL && strlen(c->roots_for_alpn) == *out_len &&
                       memcmp(c->roots_for_alpn, chosen, *out_len) == 0;
    if (needs_roots && add_roots_to_chain(c, ssl) != 1)
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    return SSL_TLSEXT_ERR_OK;
}

static int use_alpn(struct tls_ctx *c, const char *const *names, struct err *e)
{
    struct buf wire = {0};
    for (; *names != NULL; names++) {
        size_t n = strlen(*names);
        assert(n > 0 && n < 256);
        uint8_t len = (uint8_t)n;
        buf_add(&wire, &len, 1);
        buf_add(&wire, *names, n);
    }
    c->alpn = wire.data;
    c->alpn_len = wire.len;
    if (c->alpn_len == 0)
        return 0;
    if (c->server)
        SSL_CTX_set_alpn_select_cb(c->ssl, on_alpn, c);
    else if (SSL_CTX_set_alpn_protos(c->ssl, c->alpn, (unsigned)c->alpn_len) != 0)
        return tls_err(e, "set the ALPN protocols");
    return 0;
}

/* -1 if OpenSSL fails. */
static int tls_digest(const X509 *x, uint8_t ret[TLS_DIGEST_BYTES])
{
    unsigned n = 0;
    return X509_digest(x, EVP_sha256(), ret, &n) == 1 && n == TLS_DIGEST_BYTES ? 0 : -1;
}

/* Words for the oldest error in OpenSSL's queue, which is emptied. The code is ERR_DENIED if the
 * peer refused us or showed no certificate, else ERR_IO. */
static int tls_err(struct err *e, const char *what)
{
    unsigned long code = ERR_get_error();
    ERR_clear_error();
    int reason = ERR_GET_REASON(code);
    if (ERR_GET_LIB(code) == ERR_LIB_SSL && reason >= SSL_AD_REASON_OFFSET) {
        int alert = reason - SSL_AD_REASON_OFFSET;
        return err_set(e, ERR_DENIED, "%s: the peer refused the connection with alert \"%s\"", what,
                       alert == TLS13_AD_CERTIFICATE_REQUIRED ? "certificate required"
                                                              : SSL_alert_desc_string_long(alert));
    }
    if (ERR_GET_LIB(code) == ERR_LIB_SSL && reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
        return err_set(e, ERR_DENIED, "%s: the peer presented no certificate", what);
    if (ERR_GET_LIB(code) == ERR_LIB_SSL && reason == SSL_R_NO_APPLICATION_PROTOCOL)
        return err_set(e, ERR_DENIED, "%s: the peer offers no supported protocol (ALPN)", what);
    const char *words = ERR_reason_error_string(code);
    return err_set(e, ERR_IO, "%s: %s", what, words != NULL ? words : "no reason given");
}

/* ---- sessions ---- */

struct tls_session {
    struct tls_ctx *ctx;
    SSL *ssl;
    BIO *from_net, *to_net; /* owned by ssl */
    char *server_name;
    struct err *refusal; /* why we refused the peer, NULL if we did not */
    unsigned key_updates;
    char alpn[256];
};

/* Our own programs never renew keys in a connection, others do it every few GB. Each time costs us
 * fifty times what it costs the peer, so nobody may ask for more than this. */
#define KEY_UPDATES_MAX 32

/* What a BIO may keep while nothing is in it. */
#define BIO_KEPT_BYTES 1024

/* An empty BIO keeps the room of its largest message: with a thousand agents that of a thousand
 * full sets, for ever. The first message after it that needs little of it gives it back; a stream
 * of large ones goes on in what it has. */
static void make_fit(BIO *b, size_t next_bytes)
{
    BUF_MEM *m = NULL;
    BIO_get_mem_ptr(b, &m);
    assert(m->length == 0);
    if (m->max <= BIO_KEPT_BYTES || next_bytes > m->max / 4)
        return;
    m = BUF_MEM_new();
    if (m == NULL)
        abort(); /* out of memory, like mem.c */
    BIO_set_mem_buf(b, m, BIO_CLOSE);
}

/* Called by OpenSSL for each protocol message, in either direction. */
static void on_message(int is_ours, int version, int type, const void *p, size_t n, SSL *ssl,
                       void *arg)
{
    struct tls_session *t = arg;
    (void)version, (void)ssl;
    if (!is_ours && type == SSL3_RT_HANDSHAKE && n > 0 && *(const uint8_t *)p == SSL3_MT_KEY_UPDATE)
        t->key_updates++;
}

int tls_session_new(struct tls_session **ret, struct tls_ctx *ctx, const char *server_name,
                    struct err *e)
{
    struct tls_session *t = xcalloc(1, sizeof(*t));
    t->ctx = tls_ctx_ref(ctx);
    t->server_name = server_name != NULL ? xstrdup(server_name) : NULL;
    ERR_clear_error();
    t->ssl = SSL_new(ctx->ssl);
    t->from_net = BIO_new(BIO_s_mem());
    t->to_net = BIO_new(BIO_s_mem());
    if (t->ssl == NULL || t->from_net == NULL || t->to_net == NULL)
        abort();                             /* out of memory, like mem.c */
    BIO_set_mem_eof_return(t->from_net, -1); /* empty means "not yet" */
    BIO_set_mem_eof_return(t->to_net, -1);
    SSL_set_bio(t->ssl, t->from_net, t->to_net);
    SSL_set_app_data(t->ssl, t);
    SSL_set_msg_callback(t->ssl, on_message);
    SSL_set_msg_callback_arg(t->ssl, t);
    if (ctx->server)
        SSL_set_accept_state(t->ssl);
    else
        SSL_set_connect_state(t->ssl);
    if (ctx->original != NULL &&
        SSL_set_alpn_protos(t->ssl, ctx->alpn, (unsigned)ctx->alpn_len) != 0)
        abort(); /* out of memory, like mem.c */
    if (server_name != NULL && !ctx->server) {
        struct in6_addr numeric;
        bool is_ip = inet_pton(AF_INET, server_name, &numeric) == 1 ||
                     inet_pton(AF_INET6, server_name, &numeric) == 1;
        int ok = is_ip ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(t->ssl), server_name)
                       : SSL_set1_host(t->ssl, server_name) == 1 &&
                             SSL_set_tlsext_host_name(t->ssl, server_name) == 1;
        if (ok != 1) {
            tls_session_free(t);
            return err_set(e, ERR_INVALID, "\"%s\" is not a valid server name", server_name);
        }
    }
    *ret = t;
    return 0;
}

void tls_session_free(struct tls_session *t)
{
    if (t == NULL)
        return;
    SSL_free(t->ssl);
    tls_ctx_unref(t->ctx);
    free(t->server_name);
    free(t->refusal);
    free(t);
}

void tls_session_feed(struct tls_session *t, const void *p, size_t n)
{
    assert(n <= INT32_MAX);
    if (BIO_pending(t->from_net) == 0)
        make_fit(t->from_net, n);
    if (n > 0 && BIO_write(t->from_net, p, (int)n) != (int)n)
        abort(); /* a memory BIO only fails without memory */
}

bool tls_session_was_fed(const struct tls_session *t)
{
    return BIO_pending(t->from_net) > 0;
}

uint8_t *tls_session_take_output(struct tls_session *t, size_t *ret_n)
{
    char *p = NULL;
    long n = BIO_get_mem_data(t->to_net, &p);
    if (n <= 0)
        return NULL;
    uint8_t *out = xmemdup(p, (size_t)n);
    (void)BIO_reset(t->to_net); /* cannot fail on a memory BIO */
    make_fit(t->to_net, (size_t)n);
    *ret_n = (size_t)n;
    return out;
}

/* What an SSL call's result means; `what` names the call for people. */
static int outcome(struct tls_session *t, int rv, const char *what, struct err *e)
{
    switch (SSL_get_error(t->ssl, rv)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
        return TLS_NEEDS_MORE;
    case SSL_ERROR_ZERO_RETURN:
        return TLS_EOF;
    default:
        if (t->refusal == NULL)
            return tls_err(e, what);
        ERR_clear_error();
        if (e != NULL)
            *e = *t->refusal;
        return t->refusal->code;
    }
}

int tls_session_handshake(struct tls_session *t, struct err *e)
{
    ERR_clear_error();
    int rv = SSL_do_handshake(t->ssl);
    if (rv != 1)
        return outcome(t, rv, "TLS handshake", e);
    const unsigned char *name = NULL;
    unsigned n = 0;
    SSL_get0_alpn_selected(t->ssl, &name, &n);
    assert(n < sizeof(t->alpn));
    if (n > 0)
        memcpy(t->alpn, name, n);
    t->alpn[n] = '\0';
    return TLS_DONE;
}

int tls_session_read(struct tls_session *t, uint8_t *out, size_t cap, size_t *ret_n, struct err *e)
{
    /* Every message is followed by such a call, for which OpenSSL would allocate and wipe 16 KiB.
     */
    if (!tls_session_was_fed(t) && SSL_has_pending(t->ssl) == 0 && SSL_get_shutdown(t->ssl) == 0 &&
        SSL_is_init_finished(t->ssl) == 1)
        return TLS_NEEDS_MORE;
    for (;;) {
        ERR_clear_error();
        int rv = SSL_read_ex(t->ssl, out, cap, ret_n);
        if (rv == 1)
            return TLS_DONE;
        rv = outcome(t, rv, "TLS", e);
        if (rv == TLS_NEEDS_MORE && t->key_updates > KEY_UPDATES_MAX)
            return err_set(e, ERR_LIMIT, "TLS: the peer has changed its keys %u times",
                           t->key_updates);
        /* Without SSL_MODE_AUTO_RETRY it comes back after each record that holds no data. */
        if (rv != TLS_NEEDS_MORE || !tls_session_was_fed(t))
            return rv;
    }
}

int tls_session_write(struct tls_session *t, const void *p, size_t n, struct err *e)
{
    if (n == 0)
        return 0;
    size_t written = 0;
    ERR_clear_error();
    int rv = SSL_write_ex(t->ssl, p, n, &written);
    if (rv == 1) {
        assert(written == n); /* a memory BIO takes all */
        return 0;
    }
    rv = outcome(t, rv, "TLS", e);
    return rv < 0 ? rv : err_set(e, ERR_INTERNAL, "TLS write failed");
}

void tls_session_close_notify(struct tls_session *t)
{
    ERR_clear_error();
    (void)SSL_shutdown(t->ssl); /* 0: the peer's is still to come, and we read on */
    ERR_clear_error();
}

X509 *tls_session_peer(const struct tls_session *t)
{
    return SSL_get0_peer_certificate(t->ssl);
}

const char *tls_session_alpn(const struct tls_session *t)
{
    return t->alpn;
}

/* ---- The verdict ---- */

static void tls_session_refuse_hint(SSL *ssl, const char *hint)
{
    struct tls_session *t = SSL_get_app_data(ssl);
    free(t->refusal);
    t->refusal = xcalloc(1, sizeof(*t->refusal));
    (void)err_set(t->refusal, ERR_CANCELED, "the peer asks for %s, which is elsewhere", hint);
}

static void asn1_time_text(const ASN1_TIME *when, char *out, size_t n)
{
    struct tm tm;
    if (ASN1_TIME_to_tm(when, &tm) != 1 || strftime(out, n, "%Y-%m-%dT%H:%M:%SZ", &tm) == 0)
        *out = '\0';
}

/* The reason why a chain is not good, in words that say what to mend. */
static int chain_err(X509_STORE_CTX *sc, const char *server_name, struct err *e)
{
    int why = X509_STORE_CTX_get_error(sc);
    X509 *x = X509_STORE_CTX_get_current_cert(sc);
    char who[200] = "", when[32] = "";
    if (x != NULL)
        X509_NAME_oneline(X509_get_subject_name(x), who, sizeof(who));
    switch (why) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        if (x != NULL)
            asn1_time_text(X509_get0_notAfter(x), when, sizeof(when));
        return err_set(e, ERR_DENIED, "the peer's certificate (%s) expired at %s", who, when);
    case X509_V_ERR_CERT_NOT_YET_VALID:
        if (x != NULL)
            asn1_time_text(X509_get0_notBefore(x), when, sizeof(when));
        return err_set(e, ERR_DENIED,
                       "the peer's certificate (%s) is not yet valid, only from %s: is a clock "
                       "wrong?",
                       who, when);
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        return err_set(e, ERR_DENIED, "the peer's certificate (%s) comes from an unknown CA", who);
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return err_set(e, ERR_DENIED, "the peer's certificate (%s) has the wrong name: not %s", who,
                       server_name != NULL ? server_name : "the requested name");
    default:
        return err_set(e, ERR_DENIED, "the peer's certificate (%s) is invalid: %s", who,
                       X509_verify_cert_error_string(why));
    }
}

/* The self-signed certificate in the peer's chain that has the pinned digest, or NULL. */
static X509 *find_pinned_root(const struct tls_ctx *c, STACK_OF(X509) * chain)
{
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *x = sk_X509_value(chain, i);
        uint8_t digest[TLS_DIGEST_BYTES];
        if (tls_digest(x, digest) == 0 && memcmp(digest, c->root_digest, sizeof(digest)) == 0 &&
            X509_self_signed(x, 0) == 1) /* the digest covers its signature */
            return x;
    }
    return NULL;
}

/* OpenSSL asks at each step of a chain; `ok` is its own opinion. */
static int forgive_expired(int ok, X509_STORE_CTX *sc)
{
    if (ok == 1 || X509_STORE_CTX_get_error(sc) != X509_V_ERR_CERT_HAS_EXPIRED ||
        X509_STORE_CTX_get_error_depth(sc) != 0)
        return ok;
    SSL *ssl = X509_STORE_CTX_get_ex_data(sc, SSL_get_ex_data_X509_STORE_CTX_idx());
    const struct tls_session *t = SSL_get_app_data(ssl);
    int days, seconds;
    const ASN1_TIME *end = X509_get0_notAfter(X509_STORE_CTX_get_current_cert(sc));
    if (ASN1_TIME_diff(&days, &seconds, end, NULL) != 1 ||
        days * INT64_C(86400) + seconds > t->ctx->expired_grace_s)
        return 0;
    char when[32] = "";
    asn1_time_text(end, when, sizeof(when));
    /* For who debugs: whoever has seen such a certificate can show it as often as it likes. */
    log_debug("TLS: the peer's certificate expired at %s -> taken, so that it can renew", when);
    X509_STORE_CTX_set_error(sc, X509_V_OK);
    return 1;
}

static int forgive_times(int ok, X509_STORE_CTX *sc)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(sc, SSL_get_ex_data_X509_STORE_CTX_idx());
    const struct tls_session *t = SSL_get_app_data(ssl);
    if (ok != 1 && t->ctx->ignores_not_before &&
        X509_STORE_CTX_get_error(sc) == X509_V_ERR_CERT_NOT_YET_VALID) {
        X509_STORE_CTX_set_error(sc, X509_V_OK);
        return 1;
    }
    return t->ctx->expired_grace_s > 0 ? forgive_expired(ok, sc) : ok;
}

static int judge(struct tls_session *t, X509_STORE_CTX *sc, struct err *e)
{
    const struct tls_ctx *c = t->ctx;
    STACK_OF(X509) *only_root = NULL; /* holds no reference: the chain's outlives the check */
    if (c->pinned) {
        X509 *root = find_pinned_root(c, X509_STORE_CTX_get0_untrusted(sc));
        if (root == NULL)
            return err_set(
                e, ERR_DENIED,
                "remote CA does not match fingerprint: the peer's chain does not contain the root "
                "that the token names: the token is for another cluster or predates a root "
                "rotation, or the connection is being intercepted");
        only_root = sk_X509_new_null();
        if (only_root == NULL || sk_X509_push(only_root, root) == 0)
            abort(); /* out of memory, like mem.c */
        X509_STORE_CTX_set0_trusted_stack(sc, only_root);
    }
    if (c->expired_grace_s > 0 || c->ignores_not_before)
        X509_STORE_CTX_set_verify_cb(sc, forgive_times);
    bool good = X509_verify_cert(sc) == 1;
    int rv = good ? 0 : chain_err(sc, t->server_name, e);
    if (good && c->check_peer != NULL) {
        rv = c->check_peer(c->arg, X509_STORE_CTX_get0_cert(sc), e);
        assert(rv <= 0);
        if (rv < 0)
            X509_STORE_CTX_set_error(sc, X509_V_ERR_APPLICATION_VERIFICATION);
    }
    sk_X509_free(only_root);
    return rv;
}

/* Called by OpenSSL during a handshake to verify the peer's chain. */
static int tls_session_on_verify(X509_STORE_CTX *sc, void *ctx)
{
    struct tls_ctx *c = ctx;
    if (c->verify == TLS_VERIFY_NONE)
        return 1;
    SSL *ssl = X509_STORE_CTX_get_ex_data(sc, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_session *t = SSL_get_app_data(ssl);
    struct err e = {0};
    int rv = judge(t, sc, &e);
    if (rv == 0)
        return 1;
    if (X509_STORE_CTX_get_error(sc) == X509_V_OK) /* it chooses the alert that the peer gets */
        X509_STORE_CTX_set_error(sc, X509_V_ERR_CERT_UNTRUSTED);
    free(t->refusal);
    t->refusal = xmemdup(&e, sizeof(e));
    t->refusal->code = rv;
    return 0;
}
