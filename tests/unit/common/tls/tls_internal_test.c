/* tls_internal_test.c - what nodes negotiate with each other, seen by a peer that is plain OpenSSL
 * with the groups that an older node or another host may have. */
#include <openssl/ssl.h>

#include "common/tls/tls_session.h"
#include "tests/unit/common/net/net_fixture.h"

struct outcome {
    int group;
    unsigned client_hellos;
    int certificates; /* that the peer got from us */
};

static void on_message(int is_sent, int version, int type, const void *p, size_t n, SSL *ssl,
                       void *arg)
{
    struct outcome *o = arg;
    (void)is_sent, (void)version, (void)ssl;
    o->client_hellos +=
        type == SSL3_RT_HANDSHAKE && n > 0 && *(const uint8_t *)p == SSL3_MT_CLIENT_HELLO;
}

static void shake_hands(struct tls_session *ours, SSL *peer)
{
    bool is_done = false;
    for (int round = 0; round < 5 && !is_done; round++) {
        uint8_t in[TLS_RECORD_BYTES];
        size_t n = 0;
        is_done = tls_session_handshake(ours, NULL) == TLS_DONE;
        CLEANUP(freep) uint8_t *out = tls_session_take_output(ours, &n);
        if (out != NULL)
            ck_assert_int_eq(BIO_write(SSL_get_rbio(peer), out, (int)n), (int)n);
        is_done = SSL_do_handshake(peer) == 1 && is_done;
        if (BIO_read_ex(SSL_get_wbio(peer), in, sizeof(in), &n) == 1)
            tls_session_feed(ours, in, n);
    }
    ck_assert(is_done);
}

/* `peer_alpn` as on the wire; NULL: the peer is the server. */
static struct outcome meet(const char *peer_groups, const char *peer_alpn)
{
    static const char *const alpn[] = {"rpc", "join", NULL};
    struct outcome o = {0};
    struct cert root = cert_root("ca");
    struct cert leaf = cert_of("node", &root);
    const struct tls_options opt = {.server = peer_alpn != NULL,
                                    .internal = true,
                                    .chain_pem = leaf.pem,
                                    .key_pem = leaf.key_pem,
                                    .roots_pem = root.pem,
                                    .verify = TLS_VERIFY_REQUIRE,
                                    .alpn = alpn,
                                    .roots_for_alpn = "join"};
    CLEANUP(tls_ctx_unrefp) struct tls_ctx *ctx = NULL;
    struct tls_session *ours = NULL;
    ck_assert(tls_ctx_new(&ctx, &opt, NULL) == 0 && tls_session_new(&ours, ctx, NULL, NULL) == 0);

    SSL_CTX *plain = SSL_CTX_new(peer_alpn != NULL ? TLS_client_method() : TLS_server_method());
    SSL *peer = SSL_new(plain);
    ck_assert(SSL_use_certificate(peer, leaf.x) == 1 && SSL_use_PrivateKey(peer, leaf.key) == 1);
    ck_assert_int_eq(SSL_set1_groups_list(peer, peer_groups), 1);
    SSL_set_bio(peer, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_msg_callback(peer, on_message);
    SSL_set_msg_callback_arg(peer, &o);
    SSL_set_accept_state(peer);
    if (peer_alpn != NULL) {
        SSL_set_connect_state(peer);
        ck_assert_int_eq(
            SSL_set_alpn_protos(peer, (const uint8_t *)peer_alpn, (unsigned)strlen(peer_alpn)), 0);
    }
    shake_hands(ours, peer);
    o.group = (int)SSL_get_negotiated_group(peer);
    o.certificates = sk_X509_num(SSL_get_peer_cert_chain(peer));

    SSL_free(peer);
    SSL_CTX_free(plain);
    tls_session_free(ours);
    cert_done(&root);
    cert_done(&leaf);
    return o;
}

START_TEST(a_server_that_prefers_p384_takes_our_x25519_at_once)
{
    struct outcome o = meet("P-384:P-521:P-256:X25519", NULL);
    ck_assert_int_eq(o.group, NID_X25519);
    ck_assert_uint_eq(o.client_hellos, 1);
}
END_TEST

START_TEST(peers_with_only_nist_curves_are_served)
{
    ck_assert_int_eq(meet("P-256", NULL).group, NID_X9_62_prime256v1);
    struct outcome o = meet("P-384:P-256", "\3rpc");
    ck_assert_int_eq(o.group, NID_secp384r1);
    ck_assert_uint_eq(o.client_hellos, 1);
}
END_TEST

START_TEST(the_root_is_sent_only_to_hosts_that_join)
{
    ck_assert_int_eq(meet("X25519", "\3rpc").certificates, 1);
    ck_assert_int_eq(meet("X25519", "\4join").certificates, 2);
    struct outcome retried = meet("X448:X25519", "\4join");
    ck_assert_uint_eq(retried.client_hellos, 2);
    ck_assert_int_eq(retried.certificates, 2);
}
END_TEST

UNIT_MAIN("common/tls_internal", a_server_that_prefers_p384_takes_our_x25519_at_once,
          peers_with_only_nist_curves_are_served, the_root_is_sent_only_to_hosts_that_join)
