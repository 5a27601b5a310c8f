/* endorsement.c - see endorsement.h. */
#include "common/crypto/endorsement.h"

#include <endian.h>
#include <openssl/err.h>
#include <string.h>

#include "common/crypto/node_keys.h"
#include "common/crypto/x509_internal.h"
#include "common/mem.h"

/* Below the arc for UUIDs (ITU-T X.667), which needs no registration. */
#define EXTENSION_OID   "2.25.281940361527809113406716520954371862217"
#define DELEGATION_OID  "2.25.281940361527809113406716520954371862217.1"
#define TIME_BYTES      8
#define BYTES_MAX       512
#define SIGNATURE_BYTES 128 /* P-256 takes 72 */

struct statement {
    char label[24];
    struct id successor;
    uint8_t time[TIME_BYTES];
};

/* Neither can be passed off as the other. */
static const struct statement endorses = {.label = "swarm endorsement 1"};
static const struct statement delegates = {.label = "swarm delegation 1"};

static struct statement statement_of(const struct statement *kind, struct id successor,
                                     const void *time)
{
    struct statement s = *kind;
    s.successor = successor;
    memcpy(s.time, time, TIME_BYTES);
    return s;
}

static void md_freep(EVP_MD_CTX **p)
{
    EVP_MD_CTX_free(*p);
}

static void object_freep(ASN1_OBJECT **p)
{
    ASN1_OBJECT_free(*p);
}

static int sign(const struct statement *kind, const char *key_pem, struct id successor,
                int64_t at_ns, struct buf *ret, struct err *e)
{
    CLEANUP(pkey_freep) EVP_PKEY *key = x509_load_key(node_keys_identity(key_pem), e);
    if (key == NULL)
        return ERR_INVALID;
    const uint64_t time = htobe64((uint64_t)at_ns);
    const struct statement s = statement_of(kind, successor, &time);
    uint8_t signature[SIGNATURE_BYTES];
    size_t signature_len = sizeof(signature);
    uint8_t *der = NULL;
    CLEANUP(md_freep) EVP_MD_CTX *md = EVP_MD_CTX_new();
    if (md == NULL || EVP_DigestSignInit(md, NULL, EVP_sha256(), NULL, key) != 1 ||
        EVP_DigestSign(md, signature, &signature_len, (const uint8_t *)&s, sizeof(s)) != 1)
        return x509_error(e, ERR_INTERNAL, "sign an endorsement");
    int der_len = i2d_PUBKEY(key, &der);
    if (der_len <= 0)
        return x509_error(e, ERR_INTERNAL, "encode a public key");
    buf_add(ret, &time, sizeof(time));
    buf_add(ret, der, (size_t)der_len);
    buf_add(ret, signature, signature_len);
    OPENSSL_free(der);
    return 0;
}

static bool verify(const struct statement *kind, const uint8_t *p, size_t n, struct id successor,
                   struct endorsement *ret)
{
    if (n <= TIME_BYTES || n > BYTES_MAX)
        return false;
    const struct statement s = statement_of(kind, successor, p);
    const uint8_t *der = p + TIME_BYTES;
    const uint8_t *signature = der;
    uint8_t digest[EVP_MAX_MD_SIZE];
    CLEANUP(pkey_freep) EVP_PKEY *key = d2i_PUBKEY(NULL, &signature, (long)(n - TIME_BYTES));
    CLEANUP(md_freep) EVP_MD_CTX *md = EVP_MD_CTX_new();
    if (key == NULL || md == NULL || EVP_DigestVerifyInit(md, NULL, EVP_sha256(), NULL, key) != 1 ||
        EVP_DigestVerify(md, signature, (size_t)(p + n - signature), (const uint8_t *)&s,
                         sizeof(s)) != 1 ||
        EVP_Digest(der, (size_t)(signature - der), digest, NULL, EVP_sha256(), NULL) != 1) {
        ERR_clear_error();
        return false;
    }
    uint64_t time = 0;
    memcpy(&time, p, sizeof(time));
    ret->at_ns = (int64_t)be64toh(time);
    memcpy(ret->signer.b, digest, ID_BYTES); /* as x509_csr_id() */
    return true;
}

int endorsement_sign(const char *key_pem, struct id successor, int64_t at_ns, struct buf *ret,
                     struct err *e)
{
    return sign(&endorses, key_pem, successor, at_ns, ret, e);
}

bool endorsement_verify(const uint8_t *p, size_t n, struct id successor, struct endorsement *ret)
{
    return verify(&endorses, p, n, successor, ret);
}

bool endorsement_is_after_epoch(const struct endorsement *by, uint64_t epoch)
{
    return by->at_ns > 0 && (uint64_t)by->at_ns / 1000000000 > epoch;
}

/* An extension's value must be DER, so the bytes are wrapped in an OCTET STRING. */
static X509_EXTENSION *extension_new(const char *oid_text, const uint8_t *p, size_t n)
{
    CLEANUP(object_freep) ASN1_OBJECT *oid = OBJ_txt2obj(oid_text, 1);
    ASN1_OCTET_STRING *value = ASN1_OCTET_STRING_new();
    uint8_t *der = NULL;
    bool ok = oid != NULL && value != NULL && n <= BYTES_MAX &&
              ASN1_OCTET_STRING_set(value, p, (int)n) == 1;
    int der_len = ok ? i2d_ASN1_OCTET_STRING(value, &der) : 0;
    ok = der_len > 0 && ASN1_OCTET_STRING_set(value, der, der_len) == 1;
    X509_EXTENSION *x = ok ? X509_EXTENSION_create_by_OBJ(NULL, oid, 0, value) : NULL;
    OPENSSL_free(der);
    ASN1_OCTET_STRING_free(value);
    return x;
}

static X509_EXTENSION *extension_find(const STACK_OF(X509_EXTENSION) * extensions,
                                      const char *oid_text)
{
    CLEANUP(object_freep) ASN1_OBJECT *oid = OBJ_txt2obj(oid_text, 1);
    int at = oid != NULL ? X509v3_get_ext_by_OBJ(extensions, oid, -1) : -1;
    return at >= 0 ? X509v3_get_ext(extensions, at) : NULL;
}

static bool extension_verify(const struct statement *kind, X509_EXTENSION *x, struct id successor,
                             struct endorsement *ret)
{
    const ASN1_OCTET_STRING *value = X509_EXTENSION_get_data(x);
    const uint8_t *der = ASN1_STRING_get0_data(value);
    ASN1_OCTET_STRING *inner = d2i_ASN1_OCTET_STRING(NULL, &der, ASN1_STRING_length(value));
    bool ok = inner != NULL && verify(kind, ASN1_STRING_get0_data(inner),
                                      (size_t)ASN1_STRING_length(inner), successor, ret);
    ASN1_OCTET_STRING_free(inner);
    ERR_clear_error();
    return ok;
}

bool endorsement_attach(X509 *c, const uint8_t *p, size_t n)
{
    X509_EXTENSION *x = extension_new(EXTENSION_OID, p, n);
    bool ok = x != NULL && X509_add_ext(c, x, -1) == 1;
    X509_EXTENSION_free(x);
    return ok;
}

bool endorsement_of_certificate(const X509 *c, struct id successor, struct endorsement *ret)
{
    X509_EXTENSION *x = extension_find(X509_get0_extensions(c), EXTENSION_OID);
    return x != NULL && extension_verify(&endorses, x, successor, ret);
}

/* It needs no time: it counts only in a certificate, which has one. */
X509_EXTENSION *delegation_new(const char *identity_key_pem, struct id key, struct err *e)
{
    CLEANUP(buf_done) struct buf bytes = {0};
    if (sign(&delegates, identity_key_pem, key, 0, &bytes, e) < 0)
        return NULL;
    X509_EXTENSION *x = extension_new(DELEGATION_OID, bytes.data, bytes.len);
    if (x == NULL)
        x509_error(e, ERR_INTERNAL, "encode a delegation");
    return x;
}

X509_EXTENSION *delegation_find(const STACK_OF(X509_EXTENSION) * extensions)
{
    return extension_find(extensions, DELEGATION_OID);
}

bool delegation_verify(X509_EXTENSION *x, struct id key, struct id *ret_node)
{
    struct endorsement by;
    if (!extension_verify(&delegates, x, key, &by))
        return false;
    *ret_node = by.signer;
    return true;
}
