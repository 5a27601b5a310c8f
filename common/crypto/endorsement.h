/* endorsement.h - a manager's signed statement that another node succeeds it.
 *
 * Nodes obey only managers whose ids they know, and a manager that is restored on a new host has a
 * new id. A backup holds the key of the manager that wrote it; the restore signs the new id with
 * that key. The result is in the new manager's certificate, so that whoever trusted the old manager
 * can trust the new one. The root key could not do this: removed managers know it too.
 *
 *     time (8 bytes, big-endian) | the signer's public key (DER) | ECDSA signature (DER)
 *
 * The signature covers a label, the successor's id and the time. */
#ifndef COMMON_ENDORSEMENT_H
#define COMMON_ENDORSEMENT_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/id.h"

/* How long agents accept one. It cannot be revoked, so it must not last. */
#define ENDORSEMENT_LIFE_NS (INT64_C(7) * 86400 * 1000000000)

struct endorsement {
    struct id signer;
    int64_t at_ns;
};

/* Appends to `ret` the endorsement of `successor` by the node that owns the keys (node_keys.h). */
int endorsement_sign(const char *key_pem, struct id successor, int64_t at_ns, struct buf *ret,
                     struct err *e);

/* False unless the bytes are a valid endorsement of `successor`. */
bool endorsement_verify(const uint8_t *p, size_t n, struct id successor, struct endorsement *ret);

/* Whether it comes from a restore after the one that began `epoch`. A restore's epoch is at least
 * its time in seconds, so its own endorsement is not: that must not let the restored manager take
 * the swarm back after it was demoted or removed. */
bool endorsement_is_after_epoch(const struct endorsement *by, uint64_t epoch);

/* Adds an endorsement to a certificate that is not signed yet. */
bool endorsement_attach(X509 *c, const uint8_t *p, size_t n);
/* endorsement_verify() of the one in a certificate. */
bool endorsement_of_certificate(const X509 *c, struct id successor, struct endorsement *ret);

#endif
