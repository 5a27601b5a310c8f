/* x509_root.c - see x509_root.h. */
#include "common/crypto/x509_root.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/sha.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/clock.h"
#include "common/crypto/x509_internal.h"
#include "common/mem.h"
#include "common/time_units.h"

#define RSA_BITS_MIN 2048
#define RSA_BITS_MAX 4096 /* the leader signs on its loop */

/* ---------------------------------------------------------------- a root that is brought */

static int check_kind_of_key(const EVP_PKEY *key, struct err *e)
{
    char curve[32] = "";
    int bits = EVP_PKEY_get_bits(key);
    if (EVP_PKEY_is_a(key, "RSA") && bits >= RSA_BITS_MIN && bits <= RSA_BITS_MAX)
        return 0;
    if (EVP_PKEY_is_a(key, "EC") && EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL) == 1 &&
        (strcmp(curve, "prime256v1") == 0 || strcmp(curve, "secp384r1") == 0 ||
         strcmp(curve, "secp521r1") == 0))
        return 0;
    ERR_clear_error();
    return err_set(e, ERR_INVALID,
                   "the CA key is %s with %d bits: it must be ECDSA on P-256, P-384 or P-521, or "
                   "RSA with %d to %d bits",
                   curve[0] != '\0' ? curve : EVP_PKEY_get0_type_name(key), bits, RSA_BITS_MIN,
                   RSA_BITS_MAX);
}

/* NULL: nothing. */
static const char *what_is_wrong(X509 *c)
{
    uint32_t flags = X509_get_extension_flags(c);
    if ((flags & EXFLAG_CA) == 0)
        return "is not a CA certificate: it lacks basicConstraints CA:TRUE";
    if ((X509_get_key_usage(c) & KU_KEY_CERT_SIGN) == 0)
        return "cannot sign certificates: its keyUsage lacks keyCertSign";
    if (X509_self_signed(c, 1) != 1)
        return "is not signed by its own key: it must be a root, not an intermediate";
    if (X509_get_pathlen(c) == 0)
        return "has pathlen:0, so it cannot cross-sign the next root during a rotation";
    if (X509_get0_subject_key_id(c) == NULL)
        return "lacks a subjectKeyIdentifier, which distinguishes it from other roots";
    if (X509_get_ext_by_NID(c, NID_name_constraints, -1) >= 0)
        return "has nameConstraints, which the names of nodes and hosts would not meet";
    return NULL;
}

static int check_times(X509 *c, int64_t now_ns, struct err *e)
{
    struct x509_facts f;
    if (x509_facts(c, &f, e) < 0)
        return ERR_INVALID;
    if (f.not_before_ns > now_ns)
        return err_set(e, ERR_INVALID,
                       "the CA certificate is not valid before %s, and this host's clock says %s",
                       time_rfc3339(f.not_before_ns).s, time_rfc3339(now_ns).s);
    if (f.not_after_ns < now_ns + X509_ROOT_DAYS_MIN * DAY_NS)
        return err_set(e, ERR_INVALID,
                       "the CA certificate expires too soon, at %s: it must have a year left",
                       time_rfc3339(f.not_after_ns).s);
    return 0;
}

int x509_root_accept(const char *certificate_pem, const char *key_pem, int64_t now_ns,
                     char **ret_certificate_pem, char **ret_key_pem, struct err *e)
{
    if (strlen(certificate_pem) > 8 * X509_ROOT_BYTES_MAX ||
        strlen(key_pem) > 8 * X509_ROOT_BYTES_MAX)
        return err_set(e, ERR_INVALID, "the CA certificate or its key is too large");
    CLEANUP(x509_freep) X509 *c = x509_load(certificate_pem, NULL);
    if (c == NULL)
        return err_set(e, ERR_INVALID, "the CA certificate cannot be read: it must be PEM");
    if (strstr(x509_after_leaf(certificate_pem), "-----BEGIN CERTIFICATE") != NULL)
        return err_set(
            e, ERR_INVALID,
            "the CA certificate cannot contain multiple certificates: provide only the root");
    CLEANUP(pkey_freep) EVP_PKEY *key = x509_load_key(key_pem, NULL);
    if (key == NULL)
        return err_set(e, ERR_INVALID,
                       "the CA key cannot be read: it must be PEM, without a passphrase");
    if (check_kind_of_key(key, e) < 0)
        return ERR_INVALID;
    const char *wrong =
        X509_check_private_key(c, key) != 1 ? "does not match the CA key" : what_is_wrong(c);
    ERR_clear_error();
    if (wrong != NULL)
        return err_set(e, ERR_INVALID, "the CA certificate %s", wrong);
    CLEANUP(freep) char *pem = NULL;
    if (check_times(c, now_ns, e) < 0 || x509_to_pem(c, &pem, e) < 0)
        return ERR_INVALID;
    if (strlen(pem) > X509_ROOT_BYTES_MAX)
        return err_set(e, ERR_INVALID, "the CA certificate has %zu bytes: %d is the limit",
                       strlen(pem), X509_ROOT_BYTES_MAX);
    int rv = x509_key_to_pem(key, ret_key_pem, e);
    if (rv == 0)
        *ret_certificate_pem = STEAL(pem);
    return rv;
}

bool x509_same_key(const char *a_pem, const char *b_pem)
{
    CLEANUP(x509_freep) X509 *a = x509_load(a_pem, NULL);
    CLEANUP(x509_freep) X509 *b = x509_load(b_pem, NULL);
    bool same =
        a != NULL && b != NULL && EVP_PKEY_eq(X509_get0_pubkey(a), X509_get0_pubkey(b)) == 1;
    ERR_clear_error();
    return same;
}

/* ---------------------------------------------------------------- from one root to the next */

int x509_bridge(const char *root_pem, const char *root_key_pem, const char *next_pem,
                uint64_t serial, int64_t not_before_ns, char **ret_pem, struct err *e)
{
    CLEANUP(x509_freep) X509 *root = x509_load(root_pem, e);
    CLEANUP(x509_freep) X509 *next = x509_load(next_pem, e);
    CLEANUP(pkey_freep) EVP_PKEY *root_key = x509_load_key(root_key_pem, e);
    if (root == NULL || next == NULL || root_key == NULL)
        return ERR_INVALID;
    /* The two roots may have one name: then the ids of their keys alone say who signed what. */
    int key_id = X509_get_ext_by_NID(next, NID_subject_key_identifier, -1);
    CLEANUP(x509_freep) X509 *c = X509_new();
    bool ok = c != NULL && key_id >= 0 && X509_set_version(c, X509_VERSION_3) == 1 &&
              ASN1_INTEGER_set_uint64(X509_get_serialNumber(c), serial) == 1 &&
              ASN1_TIME_set(X509_getm_notBefore(c), (time_t)(not_before_ns / SECOND_NS)) != NULL &&
              X509_set1_notAfter(c, X509_get0_notAfter(next)) == 1 &&
              X509_set_subject_name(c, X509_get_subject_name(next)) == 1 &&
              X509_set_issuer_name(c, X509_get_subject_name(root)) == 1 &&
              X509_set_pubkey(c, X509_get0_pubkey(next)) == 1 &&
              x509_add_extension(c, root, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
              x509_add_extension(c, root, NID_key_usage, "critical,keyCertSign") &&
              X509_add_ext(c, X509_get_ext(next, key_id), -1) == 1 &&
              x509_add_extension(c, root, NID_authority_key_identifier, "keyid:always") &&
              X509_sign(c, root_key, EVP_sha256()) > 0;
    return ok ? x509_to_pem(c, ret_pem, e)
              : x509_error(e, ERR_INTERNAL, "cross-sign the next root");
}

static int verify(X509 *leaf, STACK_OF(X509) * shown, STACK_OF(X509) * trusted, int purpose,
                  int64_t now_ns)
{
    X509_STORE_CTX *sc = X509_STORE_CTX_new();
    if (sc == NULL || X509_STORE_CTX_init(sc, NULL, leaf, shown) != 1)
        abort(); /* out of memory, like mem.c */
    X509_STORE_CTX_set0_trusted_stack(sc, trusted);
    X509_STORE_CTX_set_time(sc, 0, (time_t)(now_ns / SECOND_NS));
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(sc), 2); /* as Debian's TLS */
    (void)X509_STORE_CTX_set_purpose(sc, purpose);                      /* both are known */
    int why = X509_verify_cert(sc) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(sc);
    X509_STORE_CTX_free(sc);
    return why;
}

static STACK_OF(X509) * load_all(const char *pem)
{
    STACK_OF(X509) *all = sk_X509_new_null();
    for (X509 *c; (c = x509_load(pem, NULL)) != NULL; pem = x509_after_leaf(pem))
        if (sk_X509_push(all, c) <= 0)
            abort(); /* out of memory, like mem.c */
    return all;
}

int x509_check_chain(const char *chain_pem, const char *root_pem, int64_t now_ns, struct err *e)
{
    CLEANUP(x509_freep) X509 *leaf = x509_load(chain_pem, e);
    if (leaf == NULL)
        return ERR_INVALID;
    STACK_OF(X509) *shown = load_all(x509_after_leaf(chain_pem)), *trusted = load_all(root_pem);
    int why = verify(leaf, shown, trusted, X509_PURPOSE_SSL_CLIENT, now_ns);
    if (why == X509_V_OK)
        why = verify(leaf, shown, trusted, X509_PURPOSE_SSL_SERVER, now_ns);
    sk_X509_pop_free(shown, X509_free);
    sk_X509_pop_free(trusted, X509_free);
    ERR_clear_error();
    return why == X509_V_OK ? 0 : err_set(e, ERR_INVALID, "%s", X509_verify_cert_error_string(why));
}

/* ---------------------------------------------------------------- what nodes hold */

const char *x509_after_leaf(const char *chain_pem)
{
    static const char end[] = "-----END CERTIFICATE-----";
    const char *at = strstr(chain_pem, end);
    if (at == NULL)
        return "";
    at += strlen(end);
    return at + strspn(at, "\r\n");
}

void x509_roots_digest(const char *roots_pem, const char *bridge_pem,
                       uint8_t ret[X509_DIGEST_BYTES])
{
    CLEANUP(freep) char *both = xasprintf("%s|%s", roots_pem, bridge_pem);
    SHA256((const uint8_t *)both, strlen(both), ret);
}
