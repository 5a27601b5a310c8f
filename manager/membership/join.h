/* join.h - how a host becomes a node, and how a node keeps its papers fresh.
 *
 * JOIN comes from a stranger with a token (ALPN swarm-join); the leader puts a node into the store
 * and, once that is committed, issues the certificate. The node's id is made from its key: a host
 * that asks again because the answer was lost gets the same node, and nobody who holds a token can
 * get a certificate for another's id. RENEW comes from a node, for itself.
 *
 * Both are answered by the leader; others say where the leader is. Wrong tokens are counted per
 * address: after five in a minute an address waits, and nothing that it says is read. Who is
 * refused, or sent elsewhere, loses its connection with the answer.
 *
 * Certificates are signed on the loop, from the store as it is then, a few in each turn. */
#ifndef MANAGER_JOIN_H
#define MANAGER_JOIN_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"

struct joins;
struct keys;
struct loop;
struct rpc;
struct store;

#define JOINS_TURN_SIGNATURES 4   /* 1 ms in all; 25 ms with a root of RSA 4096 */
#define JOINS_WAITING_MAX     512 /* for their signature; beyond it RENEW is refused */

/* Borrows loop, store and keys. NULL keys: what a manager is given holds none. */
struct joins *joins_new(struct loop *loop, struct store *store, struct keys *keys);
void joins_free(struct joins *j);

/* This manager's own, with which it endorses the managers whose certificates it issues
 * (common/crypto/endorsement.h). Copies both. */
void joins_set_certificate(struct joins *j, const char *certificate_pem, const char *key_pem);

/* Answers a JOIN, and ends the connection unless the stranger is in. `leader_addr`: NULL if this is
 * the leader, "" if nobody leads. */
void joins_on_join(struct joins *j, struct rpc *conn, uint64_t call_id, const char *leader_addr,
                   const uint8_t *p, size_t n);
/* Answers a RENEW of `node`. */
void joins_on_renew(struct joins *j, struct rpc *conn, struct id node, uint64_t call_id,
                    const uint8_t *p, size_t n);
/* The connection is gone: what it still waits for goes nowhere. */
void joins_on_closed(struct joins *j, struct rpc *conn);

#endif
