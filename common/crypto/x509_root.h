/* x509_root.h - what it takes to put one root certificate in another's place: a look at a root that
 * somebody brings, a bridge from the old one to it, and a name for what a node holds meanwhile.
 *
 * Texts and times as in x509.h. */
#ifndef COMMON_X509_ROOT_H
#define COMMON_X509_ROOT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/crypto/x509.h"
#include "common/err.h"

/* Two roots and a bridge must fit the answer to who joins. RSA with 4096 bits takes half of it. */
#define X509_ROOT_BYTES_MAX 4096
#define X509_ROOT_DAYS_MIN  365 /* that it has left: with its root the swarm ends */

/* Can these be a swarm's root? Then both as we write them, without what stood around them.
 * ERR_INVALID says what is wrong, and never quotes the key. */
int x509_root_accept(const char *certificate_pem, const char *key_pem, int64_t now_ns,
                     char **ret_certificate_pem, char **ret_key_pem, struct err *e);

/* Are two certificates for the same key? False if one cannot be read. */
bool x509_same_key(const char *a_pem, const char *b_pem);

/* The name and key of `next_pem`, signed by the root. Shown behind a certificate of the next root,
 * it makes that one good for those who know only this one. */
int x509_bridge(const char *root_pem, const char *root_key_pem, const char *next_pem,
                uint64_t serial, int64_t not_before_ns, char **ret_pem, struct err *e);

/* Would TLS take this chain (leaf first), from a client and from a server, by that one root? */
int x509_check_chain(const char *chain_pem, const char *root_pem, int64_t now_ns, struct err *e);

/* What follows the first certificate of a chain; borrowed from it. */
const char *x509_after_leaf(const char *chain_pem);

/* Names what all nodes have in common: the roots they trust, and what they show behind their own
 * certificates (mostly ""). */
void x509_roots_digest(const char *roots_pem, const char *bridge_pem,
                       uint8_t ret[X509_DIGEST_BYTES]);

#endif
