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

#define MEASURE_MS          500
#define TIMEOUT_ROUND_TRIPS 8 /* TCP recovers a packet that was lost three times */
#define SLOW_LINK_MS_MAX    4000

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

unsigned *ticks_drawn_timeout(struct raft *r)
{
    return r->state == RAFT_CANDIDATE ? &r->candidate_state.randomized_election_timeout
                                      : &r->follower_state.randomized_election_timeout;
}

/* Rises at once and falls slowly, because the queue of a saturated link fills and drains in turn.
 */
static void measure_links(struct raft_node *n)
{
    if (loop_now_ms(n->loop) < n->measure_due_ms)
        return;
    n->measure_due_ms = loop_now_ms(n->loop) + MEASURE_MS;
    uint64_t ms = (uint64_t)n->ops->round_trip_ms(n->arg) * TIMEOUT_ROUND_TRIPS;
    n->slow_link_ms = n->slow_link_ms * 7 / 8;
    if (ms > n->slow_link_ms)
        n->slow_link_ms = ms < SLOW_LINK_MS_MAX ? (unsigned)ms : SLOW_LINK_MS_MAX;
}

static void adapt_timeout(struct raft_node *n)
{
    struct raft *r = &n->raft;
    if (n->ops->round_trip_ms == NULL)
        return;
    measure_links(n);
    bool has_leader = r->state == RAFT_LEADER || raft_node_leader(n) != 0;
    unsigned timeout_ms = n->election_timeout_ms * (has_leader ? 2 : 1) + n->slow_link_ms;
    if (r->state == RAFT_FOLLOWER || r->state == RAFT_CANDIDATE) {
        /* libraft has drawn its random part already. Two round trips keep candidates apart. */
        unsigned *drawn_ms = ticks_drawn_timeout(r);
        unsigned spread_ms = n->election_timeout_ms + n->slow_link_ms * 2 / TIMEOUT_ROUND_TRIPS;
        *drawn_ms = timeout_ms + (*drawn_ms - r->election_timeout) % spread_ms;
    }
    raft_set_election_timeout(r, timeout_ms);
}

static void rearm(struct raft_node *n)
{
    if (!n->started || n->closing || n->failed)
        return;
    adapt_timeout(n);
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
    adapt_timeout(n);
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
