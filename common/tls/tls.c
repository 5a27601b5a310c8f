/* tls.c - TLS contexts: certificates, roots, key exchange groups and ALPN. See tls.h. */
#include "common/tls/tls.h"

#include <assert.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>

#include "common/buf.h"
#include "common/crypto/libctx.h"
#include "common/crypto/x509_internal.h"
#include "common/mem.h"
#include "common/tls/tls_hint.h"
#include "common/tls/tls_internal.h"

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

int tls_digest(const X509 *x, uint8_t ret[TLS_DIGEST_BYTES])
{
    unsigned n = 0;
    return X509_digest(x, EVP_sha256(), ret, &n) == 1 && n == TLS_DIGEST_BYTES ? 0 : -1;
}

int tls_err(struct err *e, const char *what)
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
