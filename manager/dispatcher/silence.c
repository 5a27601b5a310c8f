/* silence.c - who has been silent for how long, and what the leader makes of it. The arithmetic is
 * in liveness.c; this holds the timers and tells the store. */
#include <stdio.h>

#include "common/log.h"
#include "common/mem.h"
#include "manager/dispatcher/peers.h"
#include "manager/rules/node_status.h"
#include "manager/store/change/change.h"

#define TURN_NODES 128 /* judged in one turn of the loop: 10 ms; all may fall silent at once */
#define READ_MS                                                                                    \
    10 /* a timer that is later than this waits as long again: heartbeats may be unread */

static void report_state(struct peer *p, Node__State state, Node__Cause cause, const char *message)
{
    const struct node *n = store_node(p->dispatcher->store, p->id);
    if (n == NULL || (n->o->state == state && strcmp(n->o->message, message) == 0))
        return;
    NodeReport r = peer_report_of(n, state, message);
    r.cause = cause;
    peer_report(p, &r);
}

static void report_heard(struct peer *p)
{
    const struct node *n = store_node(p->dispatcher->store, p->id);
    if (n == NULL)
        return;
    NodeReport r = peer_report_heard(p, n);
    report_state(p, r.state, r.cause, r.message);
}

struct liveness_times peer_times(const struct peer *p)
{
    return p->period_ms != 0 ? liveness_times(p->period_ms) : dispatcher_times(p->dispatcher);
}

int64_t peer_tell_period_ns(struct peer *p)
{
    p->period_ms = dispatcher_times(p->dispatcher).period_ms;
    return (int64_t)p->period_ms * 1000000;
}

void peer_push_period(struct peer *p)
{
    if (p->conn == NULL || p->suspect_told ||
        p->period_ms == dispatcher_times(p->dispatcher).period_ms)
        return;
    session_send_ack(p, 0);
    p->heard_ms = loop_now_ms(p->dispatcher->loop); /* the new period counts from now */
    peer_arm(p);
}

bool peer_is_silent(const struct peer *p)
{
    return loop_now_ms(p->dispatcher->loop) - p->heard_ms >= peer_times(p).suspect_ms;
}

static uint64_t later(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

static uint64_t down_due_ms(const struct peer *p, const struct liveness_times *t)
{
    uint64_t by_silence = p->heard_ms + later(t->down_ms, p->is_shutting_down ? 0 : t->blip_ms);
    uint64_t by_suspicion = p->suspect_ms + t->down_ms - t->suspect_ms;
    uint64_t due_ms = by_silence > by_suspicion ? by_silence : by_suspicion;
    return due_ms > p->held_until_ms ? due_ms : p->held_until_ms;
}

void dispatcher_hold(struct dispatcher *d, struct id node, uint64_t hold_ms, const char *message)
{
    struct peer *p = dispatcher_peer(d, node);
    if (p == NULL || p->down_told || p->is_shutting_down)
        return;
    p->held_until_ms = loop_now_ms(d->loop) + hold_ms;
    p->held_message = message;
}

void peer_note_away(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    if (p->is_away || p->down_told || p->is_shutting_down)
        return;
    p->is_away = true;
    returns_note_away(&d->returns, store_node_count(d->store), loop_now_ms(d->loop));
}

void peer_note_gone(struct peer *p)
{
    if (p->is_away)
        returns_note_gone(&p->dispatcher->returns, store_node_count(p->dispatcher->store));
    p->is_away = false;
}

static void note_back(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    if (p->is_away)
        returns_note_back(&d->returns, store_node_count(d->store), loop_now_ms(d->loop));
    p->is_away = false;
}

static uint64_t excused_until_ms(const struct peer *p)
{
    const struct dispatcher *d = p->dispatcher;
    uint64_t until_ms = later(p->excused_until_ms, d->stalled_until_ms);
    if (p->down_told || p->is_shutting_down)
        return until_ms;
    uint64_t down_at_ms = later(p->heard_ms + peer_times(p).down_ms, until_ms);
    return later(until_ms, returns_wait_until_ms(&d->returns, store_node_count(d->store),
                                                 p->is_away, down_at_ms));
}

/* The throttle for a kind of line; in a small swarm it admits all. */
static struct throttle *lines(struct dispatcher *d, struct throttle *kind)
{
    if (!dispatcher_is_large(d))
        *kind = (struct throttle){0};
    return kind;
}

/* If the node's timer is overdue by a period, this process stood still for so long that agents have
 * given up their sessions. They get the time to come back that a new leader gives them. */
static void notice_own_stall(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    struct liveness_times t = peer_times(p);
    uint64_t now = loop_now_ms(d->loop);
    if (now < p->timer.due_ms + t.period_ms)
        return;
    uint64_t until_ms = now + t.down_ms + LIVENESS_NEW_LEADER_MS;
    if (d->stalled_until_ms <= now)
        log_warn("dispatcher: this manager was stalled for at least %.1f s -> missed heartbeats "
                 "are ignored for %.1f s",
                 (double)(now - p->timer.due_ms) / 1000, (double)(until_ms - now) / 1000);
    if (d->stalled_until_ms < until_ms)
        d->stalled_until_ms = until_ms;
}

void peer_arm(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    struct liveness_times t = peer_times(p);
    uint64_t now = loop_now_ms(d->loop);
    uint64_t due = p->suspect_told ? down_due_ms(p, &t) : p->heard_ms + t.suspect_ms;
    if (due < excused_until_ms(p))
        due = excused_until_ms(p);
    if (p->suspect_told && due < d->hold_until_ms)
        due = d->hold_until_ms;
    p->is_reading_first = false;
    timer_start(&p->timer, due > now ? due - now : 1);
}

void peer_uncount_suspect(struct peer *p)
{
    if (!list_empty(&p->in_window))
        p->dispatcher->window_suspects--;
    list_remove(&p->in_window);
}

/* Counts those who fall silent within a sliding window; many at once hold everything. */
static void note_suspect(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    uint64_t now = loop_now_ms(d->loop);
    peer_uncount_suspect(p);
    LIST_FOR_EACH(earlier, &d->window, struct peer, in_window) {
        if (now - earlier->suspect_ms <= LIVENESS_MASS_WINDOW_MS)
            break;
        peer_uncount_suspect(earlier);
    }
    list_add_tail(&d->window, &p->in_window);
    d->window_suspects++;
    if (!liveness_is_mass(d->window_suspects, d->peers.len) || d->hold_until_ms > now)
        return;
    d->hold_until_ms = now + LIVENESS_MASS_HOLD_MS;
    log_warn(
        "dispatcher: %zu of %zu nodes stopped sending heartbeats at once -> no tasks move for %d s",
        d->window_suspects, d->peers.len, LIVENESS_MASS_HOLD_MS / 1000);
}

/* For the events of the nodes that are held: why nothing of theirs moves. */
static char *held_text(const struct dispatcher *d)
{
    uint64_t left_ms = d->hold_until_ms - loop_now_ms(d->loop);
    return xasprintf("no heartbeat; %zu of %zu nodes stopped sending heartbeats at once: no tasks "
                     "move for %.0f s",
                     d->window_suspects, d->peers.len, (double)left_ms / 1000);
}

static void turn_suspect(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    p->suspect_told = true;
    p->suspect_ms = loop_now_ms(d->loop);
    if (p->is_shutting_down)
        return;          /* it was announced, and the store says so already */
    if (p->conn != NULL) /* an empty HeartbeatAck: a host that lives acknowledges its bytes */
        (void)p->wire->note(p->conn, METHOD__HEARTBEAT, "", 0);
    note_suspect(p);
    peer_note_away(p);
    CLEANUP(freep) char *why = d->hold_until_ms > p->suspect_ms ? held_text(d) : NULL;
    throttle_log(lines(d, &d->suspects), p->suspect_ms, LOG_INFO,
                 "node %s: no heartbeat for %.1f s -> suspect", dispatcher_name_of(d, p->id),
                 (double)(loop_now_ms(d->loop) - p->heard_ms) / 1000);
    report_state(p, NODE__STATE__SUSPECT, NODE__CAUSE__OTHER,
                 why != NULL                        ? why
                 : p->held_until_ms > p->suspect_ms ? p->held_message
                                                    : "no heartbeat");
}

static void turn_down(struct peer *p, const char *why)
{
    struct dispatcher *d = p->dispatcher;
    throttle_log(lines(d, &d->downs), loop_now_ms(d->loop), LOG_WARN, "node %s: %s -> down",
                 dispatcher_name_of(d, p->id), why);
    p->down_told = true;
    peer_note_gone(p);
    void *conn = p->conn;
    const struct wire_ops *wire = p->wire;
    peer_end_session(p, why);
    if (conn != NULL)
        wire->close(conn); /* it may come back, and says SESSION again */
}

static Node__Cause down_cause(const struct peer *p)
{
    if (p->is_shutting_down)
        return NODE__CAUSE__HOST_SHUTDOWN;
    bool host_is_up = p->goodbye.host != NULL || (p->is_stalled && !p->is_relayed);
    return host_is_up ? NODE__CAUSE__DAEMON_ONLY : NODE__CAUSE__OTHER;
}

static char *down_text(const struct peer *p)
{
    uint64_t silent_ms = loop_now_ms(p->dispatcher->loop) - p->heard_ms;
    if (p->is_shutting_down)
        return xstrdup(NODE_MESSAGE_SHUT_DOWN);
    if (p->goodbye.host != NULL)
        return xstrdup(NODE_MESSAGE_DAEMON_STOPPED);
    if (down_cause(p) == NODE__CAUSE__DAEMON_ONLY)
        return xstrdup(NODE_MESSAGE_DAEMON_STALLED);
    return xasprintf("no heartbeat for %.1f s", (double)silent_ms / 1000);
}

/* Until the store says so nothing replaces its tasks: the timer goes on. */
static void report_down(struct peer *p)
{
    if (!p->down_told)
        p->is_stalled = p->conn == NULL
                            ? p->has_hung_up
                            : p->wire->is_delivered != NULL && p->wire->is_delivered(p->conn);
    CLEANUP(freep) char *why = down_text(p);
    if (!p->down_told)
        turn_down(p, why);
    report_state(p, NODE__STATE__DOWN, down_cause(p), why);
    timer_start(&p->timer, PEER_REPORT_AGAIN_MS);
}

/* One more is judged in this turn of the loop; false if that is too many. */
static bool has_room(struct dispatcher *d)
{
    uint64_t now = loop_now_ms(d->loop);
    if (d->judged_at_ms != now) {
        d->judged_at_ms = now;
        d->judged = 0;
    }
    return d->judged++ < TURN_NODES;
}

/* Whatever the node sends is a sign of life, also if it still waits to be read. Asked only when its
 * heartbeats are overdue: they may stand behind a large message. */
static bool is_heard_otherwise(struct peer *p)
{
    if (p->conn == NULL || p->wire->heard_ms == NULL)
        return false;
    uint64_t now = loop_now_ms(p->dispatcher->loop), heard_ms = p->wire->heard_ms(p->conn);
    if (heard_ms > now)
        heard_ms = now;
    if (heard_ms <= p->heard_ms || now - heard_ms >= peer_times(p).suspect_ms)
        return false;
    peer_heard(p);
    p->heard_ms = heard_ms;
    peer_arm(p);
    return true;
}

void peer_on_timer(struct timer *timer)
{
    struct peer *p = CONTAINER_OF(timer, struct peer, timer);
    struct dispatcher *d = p->dispatcher;
    const struct node *n = store_node(d->store, p->id);
    if (n == NULL || n->o->state == NODE__STATE__DOWN || n->o->left) {
        peer_note_gone(p);
        return;
    }
    uint64_t now = loop_now_ms(d->loop);
    struct liveness_times t = peer_times(p);
    enum liveness l = liveness_of(now - p->heard_ms, &t);
    notice_own_stall(p);
    if (now < excused_until_ms(p) || l == LIVENESS_ALIVE) {
        peer_arm(p); /* it was excused meanwhile: look again when it would matter */
        return;
    }
    if (now > timer->due_ms + READ_MS && !p->is_reading_first) {
        p->is_reading_first = true;
        timer_start(&p->timer, READ_MS);
        return;
    }
    if (!has_room(d)) {
        timer_start(&p->timer, (d->judged - 1) / TURN_NODES);
        return;
    }
    if (is_heard_otherwise(p))
        return;
    if (!p->suspect_told)
        turn_suspect(p);
    if (now >= down_due_ms(p, &t) && now >= d->hold_until_ms && now >= excused_until_ms(p))
        report_down(p);
    else
        peer_arm(p);
}

/* What was last reported of it may have been refused. */
static void check_again(struct peer *p)
{
    const struct node *n = store_node(p->dispatcher->store, p->id);
    if (n == NULL)
        return;
    peer_check_state(p);
    peer_ensure_raft_id(p, n);
}

void peer_heard(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    if (timer_running(&p->timer))
        notice_own_stall(p);
    goodbye_end(p);
    peer_uncount_suspect(p);
    note_back(p);
    p->heard_ms = loop_now_ms(d->loop);
    p->excused_until_ms = p->held_until_ms = 0;
    p->down_told = p->has_hung_up = false;
    if (p->suspect_told) {
        p->suspect_told = false;
        throttle_log(lines(d, &d->resumes), p->heard_ms, LOG_INFO,
                     "node %s: heartbeats resumed -> ready", dispatcher_name_of(d, p->id));
        report_heard(p);
    } else if (p->heard_ms >= p->reported_ms + PEER_REPORT_AGAIN_MS) {
        check_again(p);
    }
    peer_arm(p); /* cheaper than a turn of the loop for a timer that finds out that all is well */
}

void peer_check_state(struct peer *p)
{
    const struct node *n = store_node(p->dispatcher->store, p->id);
    if (n == NULL)
        return;
    Node__State is = n->o->state;
    if (n->o->left) {
        if (is == NODE__STATE__READY ||
            is == NODE__STATE__SUSPECT) /* its LEAVE overtook a report */
            report_state(p, NODE__STATE__DOWN, NODE__CAUSE__OTHER, PEER_MESSAGE_LEFT);
    } else if (p->suspect_told && is == NODE__STATE__READY) {
        report_state(p, NODE__STATE__SUSPECT, NODE__CAUSE__OTHER, "no heartbeat");
    } else if (!p->suspect_told && p->conn != NULL &&
               (is != NODE__STATE__READY || p->is_shutting_down)) {
        report_heard(p);
    }
}
