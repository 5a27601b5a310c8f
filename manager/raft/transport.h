/* transport.h - libraft's connections, under mutual TLS.
 *
 * libraft wants a plain libuv stream per direction and peer: the side that connects only writes,
 * the side that accepts only reads. It gets one end of a socketpair; we pump the other end through
 * a TLS stream of ALPN swarm-raft. What arrives goes directly to libraft's read callback, and the
 * socketpair only tells it when the connection ends:
 *
 *     raft_uv --uv_pipe--> socketpair --pump--> TLS stream ==> peer's listener ==> TLS stream
 *         --read callback--> raft_uv
 *
 * Before the first byte of libraft each side sends a RaftHello: cluster, epoch, who it is and whom
 * it means. The certificate must belong to the raft id that the hello claims, on both sides: the CA
 * alone would let any manager pass for any other. A refusal carries its reason, and the refused
 * side logs it, once, until it changes.
 *
 * Who may not speak raft at all is refused before its hello. The others may have a few connections
 * without one, counted by node: certificates a node can have as many as it likes.
 *
 * What follows is checked to be libraft's messages, for libraft trusts what it reads (frames.h); a
 * peer that sends anything else is named in the log and cut off.
 *
 * Addresses in raft's configuration are logical ("node:<id>"); where a server really is comes from
 * resolve() at each attempt, so that a host may move.
 *
 * Lives on the raft loop. Follows `struct raft_uv_transport` of libraft 0.15 (<raft/uv.h>). */
#ifndef MANAGER_RAFT_TRANSPORT_H
#define MANAGER_RAFT_TRANSPORT_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "common/id.h"
#include "proto/node.pb-c.h"

struct loop;
struct raft_uv_transport;
struct stream;
struct tls_ctx;
struct transport;

struct transport_ops {
    /* Where `raft_id` listens, as a host and a port; `host` has room for 256 bytes. False: unknown.
     */
    bool (*resolve)(void *arg, uint64_t raft_id, char *host, uint16_t *port);
    /* What we show when we dial; borrowed. Asked for each connection: it changes at renewal. */
    struct tls_ctx *(*tls)(void *arg);
    /* Who shows this certificate, if that node may speak raft at all and now; else why not. Asked
     * once for each connection, by both sides. NULL: no certificate was shown, to who dials. */
    int (*identify)(void *arg, X509 *certificate, struct id *ret_node, struct err *e);
    /* 0 if this certificate belongs to the member `raft_id`, else why not. */
    int (*check_peer)(void *arg, uint64_t raft_id, X509 *certificate, struct err *e);
    /* 0 if the member understands enough, else why not. `level` is what its hello says, 0 of who
     * does not say it (RaftHello.feature_level). */
    int (*check_level)(void *arg, uint64_t raft_id, uint32_t level, struct err *e);
    /* All may be NULL. Data keys travel with the hello, for one who was away while they changed can
     * open nothing before it has them, and may be needed to elect who else would give them: what
     * we have (data_key_ids, freed by the transport), what `raft_id` lacks (data_keys, wiped and
     * freed by it), and what we were given. */
    void (*keys_ask)(void *arg, RaftHello *hello);
    void (*keys_give)(void *arg, uint64_t raft_id, const RaftHello *asked, RaftHello *answer);
    void (*keys_take)(void *arg, uint64_t raft_id, const RaftHello *answer);
    /* Both may be NULL. Adds borrowed fields to a hello that is no refusal; and sees the hello of
     * a peer that has passed all checks. */
    void (*fill_hello)(void *arg, RaftHello *hello);
    void (*on_hello)(void *arg, uint64_t raft_id, const RaftHello *hello);
    /* May be NULL: a connection that we dialled has broken, and libraft, which only writes there,
     * does not know. From the loop. */
    void (*broken)(void *arg, uint64_t raft_id);
    /* May be NULL: the peer's process seems to have died. Its host has refused our connection, and
     * has closed, not reset, the last one that it had dialled. Either alone proves nothing: a
     * living peer redials, and a firewall rejects. From the loop, again with each refusal. */
    void (*gone)(void *arg, uint64_t raft_id);
    /* May be NULL: the peer told us to go away (removed, other epoch), in its words. */
    void (*refused)(void *arg, uint64_t raft_id, const char *reason);
};

/* Makes the transport of server `raft_id`. Borrows `loop` (libuv's) and `ops`. */
struct transport *transport_new(struct loop *loop, struct id cluster_id, uint64_t epoch,
                                const struct transport_ops *ops, void *arg);

/* The table that raft_uv_init() takes. libraft closes it by itself when raft closes. */
struct raft_uv_transport *transport_for_raft(struct transport *t);

/* A connection that chose ALPN swarm-raft; taken, also when it will be refused. */
void transport_accept(struct transport *t, struct stream *stream);

/* The store has news of nodes: asks check_peer() again for each open connection and closes those of
 * servers that were removed, demoted, or whose certificates were revoked. */
void transport_check_again(struct transport *t);

/* Closes the connections that we have dialled to `raft_id` (0: to anybody), as if they had broken.
 */
void transport_hang_up(struct transport *t, uint64_t raft_id);

/* The longest round trip that TCP measures on the connections that are in use; 0: there is none. */
unsigned transport_round_trip_ms(const struct transport *t);

/* After raft_close()'s callback (or before raft_init()). */
void transport_free(struct transport *t);

#endif
