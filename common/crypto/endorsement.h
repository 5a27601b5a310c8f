/* endorsement.h - a manager's signed statement that another node succeeds it.
 *
 * Nodes obey only managers whose ids they know, and a manager that is restored on a new host has a
 * new id. A backup holds the key of the manager that wrote it; the restore signs the new id with
 * that key. The result is in the new manager's certificate, so that whoever trusted the old manager
 * can trust the new one. The root key could not do this: removed managers know it too.
 *
 *     time (8 bytes, big-endian) | the signer's public key (DER) | ECDSA signature (DER)
 *
 * The signature covers a label, the successor's id and the time.
 *
 * A node that was off while all managers were replaced knows none of them either. So the leader
 * endorses every manager whose certificate it issues, and appends the endorsements of its own
 * certificate: a chain back through the earlier leaders. In place of the time, each link has the
 * store's index. A link counts only for a node whose list of managers is older than that, so it is
 * of no use to a removed manager with anybody who has heard of the removal.
 *
 *     link: successor (16 bytes) | length (1 byte) | an endorsement as above, with another label */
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

#define ENDORSEMENT_CHAIN_MAX 16 /* links, each of another signer; the oldest are dropped */

/* Verified links, newest first. */
struct endorsement_chain {
    size_t len;
    struct endorsement_link {
        struct id signer, successor;
        uint64_t index;
    } links[ENDORSEMENT_CHAIN_MAX];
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

/* Appends to `ret` the chain for a certificate of `successor`, by the node that owns the keys and
 * `certificate_pem` (NULL: it is not at hand, and the chain ends there). */
int endorsement_chain_extend(const char *key_pem, const char *certificate_pem, struct id successor,
                             uint64_t index, struct buf *ret, struct err *e);
/* Adds a chain to a certificate that is not signed yet. */
bool endorsement_chain_attach(X509 *c, const uint8_t *p, size_t n);
/* The links of a certificate, up to the first that is not valid. */
struct endorsement_chain endorsement_chain_of(const X509 *c);
/* The nodes that have endorsed `node`, directly or through others, by links later than `index`.
 * Returns how many. Pure. */
size_t endorsement_chain_since(const struct endorsement_chain *chain, struct id node,
                               uint64_t index, struct id ret[ENDORSEMENT_CHAIN_MAX]);

#endif
