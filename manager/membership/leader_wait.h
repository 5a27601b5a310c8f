/* leader_wait.h - holds WHO_LEADS calls during an election.
 *
 * A node that asks while there is no leader would come back with a new TLS handshake, again and
 * again. Instead its answer waits until there is a leader, for as long as the caller allows. It
 * also waits while the leader is the one that the caller has just failed to reach: a follower
 * may believe in a dead leader until its election timeout. A new message from that leader ends the
 * wait: only the path between the two is broken.
 *
 * Lives as long as the manager's raft. A connection has at most one call here. */
#ifndef MANAGER_LEADER_WAIT_H
#define MANAGER_LEADER_WAIT_H

#include <stddef.h>
#include <stdint.h>

struct leader_wait;
struct loop;
struct rpc;

#define LEADER_WAIT_MS_MAX       5000
#define LEADER_WAIT_POLL_MS      10
#define LEADER_WAIT_TURN_ANSWERS 64

struct leader_wait_ops {
    const char *(*leader_addr)(void *arg); /* NULL: this manager leads; "": nobody does */
    uint64_t (*term)(void *arg);
    uint64_t (*silent_ms)(void *arg); /* since the last message from a leader */
    void (*answer)(void *arg, struct rpc *conn, uint64_t call_id);
};

/* Borrows `loop` and `ops`. */
struct leader_wait *leader_wait_new(struct loop *loop, const struct leader_wait_ops *ops,
                                    void *arg);
void leader_wait_free(struct leader_wait *w); /* held calls get no answer; NULL is fine */

/* `p` is a WhoLeadsRequest. ops->answer() follows once, from inside this call or from the loop,
 * unless the connection closes first. */
void leader_wait_on_call(struct leader_wait *w, struct rpc *conn, uint64_t call_id,
                         const uint8_t *p, size_t n);
void leader_wait_on_closed(struct leader_wait *w, struct rpc *conn);

#endif
