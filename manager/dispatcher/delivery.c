/* delivery.c - assignments on their way to the agents, who take turns: after a failover the full
 * sets of all of them are due at once. What the next message to one agent says is assignments.c's.
 *
 * News for an agent leaves in the next turn of the loop. But a message and the statuses that answer
 * it cost the leader as much as placing twenty tasks, and in a burst every entry has a task or two
 * for thousands of nodes. So while such bulk entries keep coming their nodes are served at a fixed
 * pace, in a few large messages, and all at once when the burst ends. */
#include "common/log.h"
#include "manager/dispatcher/peers.h"
#include "manager/rules/pass.h"
#include "proto/message.h"

#define PACE_MS        2   /* for each node: a tenth of the leader's time */
#define PACE_NODES_MAX 16  /* at once */
#define BULK_MS        100 /* without a bulk entry: the burst has ended */
#define SLOW_MS        20
#define IDLE_MS        2000 /* then the packed specs are dropped */

/* What sending costs, counted as store_visits(). */
#define MESSAGE_VISITS  80
#define BYTES_PER_VISIT 64

static void on_send_turn(struct defer *turn);
static void on_pace_timer(struct timer *t);
static void on_idle_timer(struct timer *t);

void delivery_init(struct dispatcher *d)
{
    list_init(&d->senders);
    list_init(&d->paced);
    timer_init(&d->pace_timer, d->loop, on_pace_timer);
    defer_init(&d->send_turn, d->loop, on_send_turn);
    timer_init(&d->idle_timer, d->loop, on_idle_timer);
}

void delivery_stop(struct dispatcher *d)
{
    defer_cancel(&d->send_turn);
    timer_stop(&d->pace_timer);
    timer_stop(&d->idle_timer);
    packed_specs_done(&d->packed_specs);
}

static void enqueue(struct peer *p)
{
    p->is_paced = false;
    list_remove(&p->to_send);
    list_add_tail(&p->dispatcher->senders, &p->to_send);
    defer_call(&p->dispatcher->send_turn);
}

void peer_on_send_timer(struct timer *t)
{
    enqueue(CONTAINER_OF(t, struct peer, send_timer));
}

void peer_send_soon(struct peer *p)
{
    if (!timer_running(&p->send_timer) && (p->is_paced || list_empty(&p->to_send)))
        enqueue(p);
}

void peer_send_after_commit(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    if (list_empty(&p->to_send) && !timer_running(&p->send_timer)) {
        p->is_paced = true;
        list_add_tail(&d->paced, &p->to_send);
    }
    if (d->n_marked > DELIVERY_BULK_NODES)
        return;
    for (size_t i = 0; i < d->n_marked; i++)
        if (id_equal(d->marked[i], p->id))
            return;
    if (d->n_marked < DELIVERY_BULK_NODES)
        d->marked[d->n_marked] = p->id;
    d->n_marked++;
}

void delivery_on_commit(struct dispatcher *d)
{
    size_t n = d->n_marked;
    d->n_marked = 0;
    if (n > DELIVERY_BULK_NODES) {
        d->bulk_until_ms = loop_now_ms(d->loop) + BULK_MS;
        if (!timer_running(&d->pace_timer))
            timer_start(&d->pace_timer, 0);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        struct peer *p = dispatcher_peer(d, d->marked[i]);
        if (p != NULL && p->conn != NULL)
            peer_send_soon(p);
    }
}

static void on_pace_timer(struct timer *t)
{
    struct dispatcher *d = CONTAINER_OF(t, struct dispatcher, pace_timer);
    uint64_t now_ms = loop_now_ms(d->loop), due = (now_ms - d->paced_at_ms) / PACE_MS;
    if (now_ms >= d->bulk_until_ms) {
        list_splice(&d->senders, &d->paced);
        defer_call(&d->send_turn);
        return;
    }
    for (uint64_t i = 0; i < due && i < PACE_NODES_MAX && !list_empty(&d->paced); i++)
        enqueue(LIST_FIRST(&d->paced, struct peer, to_send));
    d->paced_at_ms += due * PACE_MS;
    timer_start(t, PACE_MS);
}

void peer_send_nothing(struct peer *p)
{
    list_remove(&p->to_send);
    timer_stop(&p->send_timer);
}

/* One message; returns its bytes, 0 if nothing was to be said or could be. Secrets and configs go
 * before the tasks that need them: whatever marks the one marks the other. */
static size_t send_one(struct peer *p)
{
    size_t n;
    uint16_t method = METHOD__FILES;
    peer_tell_if_due(p); /* a task's templates may read a label that the node has just got */
    uint8_t *msg = files_next(&p->files, p->dispatcher->store, &n);
    if (msg == NULL) {
        method = METHOD__ASSIGNMENTS;
        msg = assignments_next(&p->assignments, p->dispatcher->store, &p->dispatcher->packed_specs,
                               &n);
    }
    if (msg == NULL)
        return 0;
    int rv = p->wire->note(p->conn, method, msg, n);
    mem_wipe(msg, n); /* secrets, passwords of registries */
    free(msg);
    if (rv == 0)
        return n;
    /* What it has is unknown now: a new session starts from the whole. */
    log_warn("node %s: assignments not sent (%s) -> session closed",
             dispatcher_name_of(p->dispatcher, p->id), err_name(rv));
    p->wire->close(p->conn);
    peer_end_session(p, "assignments not sent");
    return 0;
}

/* The agents take turns, a message each, until this turn of the loop has had enough. */
static void on_send_turn(struct defer *turn)
{
    struct dispatcher *d = CONTAINER_OF(turn, struct dispatcher, send_turn);
    uint64_t visits_before = store_visits(d->store), sending = 0;
    while (store_visits(d->store) - visits_before + sending < PASS_VISITS_MAX &&
           !list_empty(&d->senders)) {
        struct peer *p = LIST_FIRST(&d->senders, struct peer, to_send);
        list_remove(&p->to_send);
        if (!assignments_pending(&p->assignments))
            continue;
        if (p->wire->is_full(p->conn)) {
            timer_start(&p->send_timer, SLOW_MS);
            continue;
        }
        size_t bytes = send_one(p);
        if (bytes > 0)
            sending += MESSAGE_VISITS + bytes / BYTES_PER_VISIT;
        if (p->conn != NULL && assignments_pending(&p->assignments))
            list_add_tail(&d->senders, &p->to_send);
    }
    if (!list_empty(&d->senders))
        defer_call(&d->send_turn);
    if (d->packed_specs.bytes > 0)
        timer_start(&d->idle_timer, IDLE_MS);
}

static void on_idle_timer(struct timer *t)
{
    packed_specs_done(&CONTAINER_OF(t, struct dispatcher, idle_timer)->packed_specs);
}
