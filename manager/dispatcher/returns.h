/* returns.h - how long to wait for nodes while many reconnect at once.
 *
 * After a failover or a network cut, thousands of TLS handshakes queue at the leader, and a node in
 * that queue looks like a dead one. So silence is not judged while nodes keep returning. Once they
 * stop, those still away are dead. There is also a limit for each node, by the swarm's size.
 *
 * A small swarm reconnects within the ordinary timeouts, and gets no more time. Pure. */
#ifndef MANAGER_DISPATCHER_RETURNS_H
#define MANAGER_DISPATCHER_RETURNS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RETURNS_SMALL_SWARM 50   /* nodes */
#define RETURNS_FIRST_MS    4000 /* for the first to return: longer than an agent's backoff */
#define RETURNS_NEXT_MS     8000 /* for further ones: a handshake's timeout and a backoff */
#define RETURNS_NODE_MS     60   /* the limit, per node beyond a small swarm: a slow handshake */

/* Zeroed: all nodes are here. */
struct returns {
    size_t away;  /* not down, and suspect or without a session */
    bool is_mass; /* many are */
    size_t recent;
    uint64_t recent_since_ms; /* `recent` have returned since then */
    uint64_t first_until_ms, next_until_ms;
};

/* `nodes`: of the swarm. A node that went away ends with returns_note_back() or _gone(). */
void returns_note_away(struct returns *r, size_t nodes, uint64_t now_ms);
void returns_note_back(struct returns *r, size_t nodes, uint64_t now_ms);
void returns_note_gone(struct returns *r, size_t nodes);

/* Until when a node is not judged; 0 or a past time if it may be. `down_at_ms`: when it would be
 * down otherwise. One that is not known to be away may have been cut off without our noticing. */
uint64_t returns_wait_until_ms(const struct returns *r, size_t nodes, bool is_away,
                               uint64_t down_at_ms);

/* Agents that lose their sessions reconnect at a random moment of this time. It is at most a
 * heartbeat period, so one that is cut off alone is back before it is suspect. */
uint32_t returns_spread_ms(size_t nodes, uint64_t period_ms);

#endif
