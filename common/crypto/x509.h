/* x509.h - keys, certificate requests and certificates, as PEM or DER texts (OpenSSL underneath).
 *
 * ECDSA on P-256 throughout, but for a root that is brought (x509_root.h). Times come from the
 * caller (nanoseconds since 1970), so that a test can let years pass. PEM texts returned are
 * NUL-terminated and the caller's to free; wipe keys with x509_wipe_free(). */
#ifndef COMMON_X509_H
#define COMMON_X509_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/id.h"

#define X509_NAME_BYTES   128
#define X509_DIGEST_BYTES 32

/* A node that was off for so long after its certificate ended may still come back and renew: for
 * that TLS lets it in, and for nothing else whoever leads (manager/ca/ca.h). */
#define X509_NODE_GRACE_S (INT64_C(365) * 86400)

/* How far the clocks of a swarm's hosts may be apart before certificates suffer. Nodes renew when
 * at most four fifths of a certificate's life are over, so this matters only to those who were away
 * until the end of theirs: they must not be refused as late by one host and as too early to renew
 * by their own. Ten minutes are more than an NTP client leaves, and little against the shortest
 * life that a swarm may ask for, an hour. */
#define X509_CLOCKS_APART_S  INT64_C(600)
#define X509_CLOCKS_APART_NS (X509_CLOCKS_APART_S * 1000000000)

/* The unit (OU) of a node's certificate: how those who have no store tell a manager. */
#define X509_UNIT_NODE    "swarm-node"
#define X509_UNIT_MANAGER "swarm-manager"
/* And of the two ends of the API over TLS, which are no nodes. */
#define X509_UNIT_CLIENT "swarm-client"
#define X509_UNIT_API    "swarm-api"

/* A new private key, PEM (PKCS 8). */
int x509_key_new(char **ret_pem, struct err *e);
void x509_wipe_free(char *pem); /* NULL is fine */

/* A request (PKCS 10) for the key; only the key in it counts, names are the CA's to give. Of
 * several keys (node_keys.h) it is for the first, and carries the last one's delegation. */
int x509_csr_new(const char *key_pem, uint8_t **ret_der, size_t *ret_len, struct err *e);

/* SHA-256 of the key in a request that is whole and signed by that key: the key's name. */
int x509_csr_digest(const uint8_t *csr_der, size_t csr_len, uint8_t ret[32], struct err *e);
/* The id of the node whose key that is: the first half of the digest or, with a delegation, of the
 * digest of the key that has signed it. */
int x509_csr_id(const uint8_t *csr_der, size_t csr_len, struct id *ret, struct err *e);

/* A self-signed root named `common_name`. */
int x509_root_new(const char *key_pem, const char *common_name, int64_t not_before_ns,
                  int64_t not_after_ns, char **ret_pem, struct err *e);

enum x509_use {
    X509_FOR_NODE,   /* either end of a connection */
    X509_FOR_CLIENT, /* the calling end alone; has no DNS name */
    X509_FOR_SERVER, /* the called end alone, under server_names */
};

struct x509_grant {
    const char *common_name;  /* CN, and a node's DNS name */
    const char *organization; /* O */
    const char *unit;         /* OU */
    uint64_t serial;          /* not 0 */
    int64_t not_before_ns, not_after_ns;
    enum x509_use use;
    const struct id *key_id;    /* the request's key must make this id (x509_csr_id()); NULL: any */
    const uint8_t *endorsement; /* endorsement.h; none if its length is 0 */
    size_t endorsement_len;
    const uint8_t *endorsement_chain; /* likewise */
    size_t endorsement_chain_len;
    const char *const *server_names; /* NULL-terminated: each as x509_is_server_name() */
};

/* An IP address, or a DNS name whose first label may be a star. */
bool x509_is_server_name(const char *name);

/* A certificate for the key in the request. ERR_INVALID for a request
 * that is broken, not signed by its own key, or for a key that is not P-256. */
int x509_issue(const char *root_pem, const char *root_key_pem, const uint8_t *csr_der,
               size_t csr_len, const struct x509_grant *grant, char **ret_pem, struct err *e);

/* What a certificate says; `c` from stream_peer_certificate(). Names that are missing are "". */
struct x509_facts {
    char common_name[X509_NAME_BYTES];
    char organization[X509_NAME_BYTES];
    char unit[X509_NAME_BYTES];
    uint64_t serial; /* 0 if it does not fit 64 bits */
    int64_t not_before_ns, not_after_ns;
};
int x509_facts(X509 *c, struct x509_facts *ret, struct err *e);
int x509_facts_pem(const char *pem, struct x509_facts *ret, struct err *e);

/* SHA-256 of the certificate's key, as x509_csr_digest(). */
int x509_key_digest(X509 *c, uint8_t ret[X509_DIGEST_BYTES], struct err *e);

/* The node that a certificate names (CN), if the certificate is for that node's key (as
 * x509_csr_id()). So a name is worth something also against those who can sign: whoever was a
 * manager knows the root's key, and still can make no certificate for the id of another node.
 * ERR_UNAUTHENTICATED if it names none, is for another key, or for an end of the API. */
int x509_node_id(X509 *c, struct id *ret, struct err *e);

/* True if the key belongs to the certificate. */
int x509_check_pair(const char *certificate_pem, const char *key_pem, struct err *e);

/* DER of the certificate's subject and public key, base64: what the Docker API shows of a CA. */
int x509_subject_base64(const char *pem, char **ret_subject, char **ret_public_key, struct err *e);

#endif
