/* ticks.c - the timer behind raft's clock. See ticks.h. */
#include "manager/raft/ticks.h"

#include "manager/raft/raft_node_internal.h"

#define OVERDUE_MS                                                                                 \
    50 /* a time out that has passed and changed nothing: not a voter, or waiting                  \
        */
/* A timer that fires so much too late tells that we were stalled, by the disk or for want of a CPU.
 * What others sent meanwhile waits in our sockets, and libuv runs timers first: raft would take our
 * own silence for theirs. So it hears them before it looks at the clock. */
#define STALLED_MS 50
#define HEAR_MS    10
#define HEAR_TURNS 3 /* a turn reads only so much of a socket */

unsigned ticks_delay_ms(const struct raft *r, unsigned heartbeat_ms, raft_time now)
{
    unsigned timeout;
    switch (r->state) {
    case RAFT_LEADER:
        return heartbeat_ms;
    case RAFT_FOLLOWER:
        timeout = r->follower_state.randomized_election_timeout;
        break;
    case RAFT_CANDIDATE:
        timeout = r->candidate_state.randomized_election_timeout;
        break;
    default:
        return OVERDUE_MS;
    }
    raft_time due = r->election_timer_start + timeout;
    if (due <= now)
        return OVERDUE_MS;
    /* A timer that raft starts anew while we sleep ends an election timeout later at the least. */
    return due - now < r->election_timeout ? (unsigned)(due - now) : r->election_timeout;
}

static void rearm(struct raft_node *n)
{
    if (!n->started || n->closing || n->failed)
        return;
    n->tick_state = n->raft.state;
    n->tick_term = n->raft.current_term;
    unsigned delay_ms = ticks_delay_ms(&n->raft, n->heartbeat_ms, n->raft.io->time(n->raft.io));
    n->tick_due_ms = loop_now_ms(n->loop) + delay_ms;
    timer_start(&n->tick_timer, delay_ms);
}

void ticks_look(struct raft_node *n)
{
    if (n->tick_state != n->raft.state || n->tick_term != n->raft.current_term)
        rearm(n);
}

/* A leader steps down if a quorum has not answered within an election timeout. That check waits for
 * the next tick if we were stalled, and while the followers are busy with bulk entries. Without
 * answers no more of those are sent, so the wait ends. The heartbeats leave in any case. */
static void postpone_quorum_check(struct raft_node *n, uint64_t now, bool is_late)
{
    struct raft *r = &n->raft;
    raft_time raft_now = r->io->time(r->io);
    if (raft_now - r->election_timer_start < r->election_timeout)
        return;
    bool is_loaded =
        n->bulk_sent_ms != 0 && now - n->bulk_sent_ms < 2 * (uint64_t)r->election_timeout;
    n->tick_waits = is_loaded || (is_late && n->tick_waits == 0);
    if (n->tick_waits != 0)
        r->election_timer_start = raft_now - r->election_timeout + n->heartbeat_ms / 2 + 1;
}

static void on_tick_timer(struct timer *t)
{
    struct raft_node *n = CONTAINER_OF(t, struct raft_node, tick_timer);
    uint64_t now = loop_now_ms(n->loop);
    bool is_late = now >= n->tick_due_ms + STALLED_MS;
    if (n->raft.state == RAFT_LEADER) {
        postpone_quorum_check(n, now, is_late);
    } else if (is_late && n->tick_waits < HEAR_TURNS) {
        /* Bounded: whoever is always late must tick nevertheless. */
        timer_start(&n->tick_timer, n->tick_waits++ == 0 ? HEAR_MS : 1);
        return;
    } else {
        n->tick_waits = 0;
    }
    raft_shim_tick(n->shim);
    rearm(n);
}

void ticks_init(struct raft_node *n)
{
    timer_init(&n->tick_timer, n->loop, on_tick_timer);
}

void ticks_done(struct raft_node *n)
{
    timer_stop(&n->tick_timer);
}
