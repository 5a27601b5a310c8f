/* client_certificate.c - see client_certificate.h. libcurl takes one certificate; a callback of
 * OpenSSL replaces it when the server has named its authorities. */
#include "agent/swarm-image/registry/client_certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

/* The leaf first. NULL if memory ran out; OpenSSL's stack functions take that as empty. */
static STACK_OF(X509) * read_chain(const struct buf *pem)
{
    STACK_OF(X509) *chain = sk_X509_new_null();
    BIO *in = BIO_new_mem_buf(pem->data, (int)pem->len);
    X509 *certificate;
    while (in != NULL && (certificate = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL)
        if (sk_X509_push(chain, certificate) <= 0)
            X509_free(certificate);
    BIO_free(in);
    return chain;
}

/* The empty passphrase keeps OpenSSL from asking for one. */
static EVP_PKEY *read_key(const struct buf *pem)
{
    BIO *in = BIO_new_mem_buf(pem->data, (int)pem->len);
    EVP_PKEY *key = in != NULL ? PEM_read_bio_PrivateKey(in, NULL, NULL, (char[]){""}) : NULL;
    BIO_free(in);
    return key;
}

static bool is_accepted(const SSL *ssl, const STACK_OF(X509) * chain)
{
    const STACK_OF(X509_NAME) *authorities = SSL_get_client_CA_list(ssl);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        const X509_NAME *issuer = X509_get_issuer_name(sk_X509_value(chain, i));
        for (int k = 0; k < sk_X509_NAME_num(authorities); k++)
            if (X509_NAME_cmp(issuer, sk_X509_NAME_value(authorities, k)) == 0)
                return true;
    }
    return false;
}

static bool use_if_accepted(SSL *ssl, const struct key_pair *pair)
{
    STACK_OF(X509) *chain = read_chain(&pair->certificate);
    EVP_PKEY *key = is_accepted(ssl, chain) ? read_key(&pair->key) : NULL;
    X509 *leaf = sk_X509_shift(chain);
    bool is_used = key != NULL && X509_check_private_key(leaf, key) == 1;
    if (is_used) {
        SSL_certs_clear(ssl); /* OpenSSL keeps one for each type of key */
        is_used = SSL_use_cert_and_key(ssl, leaf, key, chain, 1) == 1;
    }
    X509_free(leaf);
    EVP_PKEY_free(key);
    sk_X509_pop_free(chain, X509_free);
    return is_used;
}

static int on_certificate_request(SSL *ssl, void *arg)
{
    const struct endpoint *ep = arg;
    for (size_t i = 0; i < ep->n_key_pairs && !use_if_accepted(ssl, &ep->key_pairs[i]); i++)
        continue;
    ERR_clear_error(); /* the end of a PEM text leaves one, which would fail the handshake */
    return 1;
}

static CURLcode on_context(CURL *c, void *context, void *endpoint)
{
    (void)c;
    SSL_CTX_set_cert_cb(context, on_certificate_request, endpoint);
    return CURLE_OK;
}

void client_certificate_offer(CURL *c, const struct endpoint *ep)
{
    if (ep->n_key_pairs == 0)
        return;
    const struct key_pair *first = &ep->key_pairs[0];
    struct curl_blob certificate = {first->certificate.data, first->certificate.len,
                                    CURL_BLOB_NOCOPY};
    struct curl_blob key = {first->key.data, first->key.len, CURL_BLOB_NOCOPY};
    curl_easy_setopt(c, CURLOPT_SSLCERT_BLOB, &certificate);
    curl_easy_setopt(c, CURLOPT_SSLKEY_BLOB, &key);
    if (ep->n_key_pairs > 1) {
        curl_easy_setopt(c, CURLOPT_SSL_CTX_FUNCTION, on_context);
        curl_easy_setopt(c, CURLOPT_SSL_CTX_DATA, ep);
    }
}
