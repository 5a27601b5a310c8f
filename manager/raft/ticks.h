/* ticks.h - when libraft is woken to look at its clock.
 *
 * libraft acts upon time only in its tick: there a leader sends heartbeats, and a follower stands
 * when its election timeout has passed. raft_uv would tick at a fixed rate, which is too often for
 * a leader (each wake-up costs, and most find nothing to do) and too coarse for two followers,
 * whose different time outs end in the same tick: they stand at once and split the votes. So the
 * ticks are a timer of ours, set to the moment at which there is something to do.
 *
 * The election timeout follows the network. It is doubled while there is a leader, which outlasts a
 * link that is saturated all of a sudden, and grows with the round trip, which outlasts TCP's
 * retransmissions. No safety rule depends on it, so managers need not agree on it.
 *
 * The timer belongs to the raft_node; ticks.c is a part of it. */
#ifndef MANAGER_RAFT_TICKS_H
#define MANAGER_RAFT_TICKS_H

#include <raft.h>

/* How long raft may sleep from `now` on, both by the raft_io's clock. Pure. A leader: until its
 * next heartbeat. All others: until their time out, which may move away while they sleep (the
 * tick then finds nothing to do), and never nearer than an election timeout from now. */
unsigned ticks_delay_ms(const struct raft *r, unsigned heartbeat_ms, raft_time now);
/* The randomized election timeout of a follower or a candidate. */
unsigned *ticks_drawn_timeout(struct raft *r);

struct raft_node;

void ticks_init(struct raft_node *n);
void ticks_done(struct raft_node *n);
/* After the start, and whenever something about raft has changed: sets the timer anew if that was
 * its state or term. */
void ticks_look(struct raft_node *n);

#endif
