/* delivery.c - assignments on their way to the agents, who take turns: after a failover the full
 * sets of all of them are due at once. What the next message to one agent says is assignments.c's.
 *
 * News for an agent leaves in the next turn of the loop, unless it has just had some. Then it waits
 * until those served before it have each had MESSAGE_GAP_US. So a burst, in which every change has
 * a task or two for each node, becomes a few large messages per node. */
#include "common/log.h"
#include "manager/dispatcher/peers.h"
#include "manager/store/rules/pass.h"
#include "proto/message.h"

#define MESSAGE_GAP_US 200 /* ten times what one costs to send; its statuses cost as much again */
#define SLOW_MS        20
#define IDLE_MS        2000 /* then the packed specs are dropped */

/* What sending costs, counted as store_visits(). */
#define MESSAGE_VISITS  80
#define BYTES_PER_VISIT 64

static void on_send_turn(struct defer *turn);
static void on_idle_timer(struct timer *t);

void delivery_init(struct dispatcher *d)
{
    list_init(&d->senders);
    defer_init(&d->send_turn, d->loop, on_send_turn);
    timer_init(&d->idle_timer, d->loop, on_idle_timer);
}

void delivery_stop(struct dispatcher *d)
{
    defer_cancel(&d->send_turn);
    timer_stop(&d->idle_timer);
    packed_specs_done(&d->packed_specs);
}

static void enqueue(struct peer *p)
{
    list_add_tail(&p->dispatcher->senders, &p->to_send);
    defer_call(&p->dispatcher->send_turn);
}

void peer_on_send_timer(struct timer *t)
{
    enqueue(CONTAINER_OF(t, struct peer, send_timer));
}

void peer_send_soon(struct peer *p)
{
    if (!list_empty(&p->to_send) || timer_running(&p->send_timer))
        return;
    uint64_t now_ms = loop_now_ms(p->dispatcher->loop);
    if (now_ms < p->gathers_until_ms)
        timer_start(&p->send_timer, p->gathers_until_ms - now_ms);
    else
        enqueue(p);
}

void peer_send_nothing(struct peer *p)
{
    list_remove(&p->to_send);
    timer_stop(&p->send_timer);
    p->gathers_until_ms = 0;
}

/* One message; returns its bytes, 0 if nothing was to be said or could be. Secrets and configs go
 * before the tasks that need them: whatever marks the one marks the other. */
static size_t send_one(struct peer *p)
{
    size_t n;
    uint16_t method = METHOD__FILES;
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

/* No wait is longer than one gap for each session. */
static void begin_gathering(struct peer *p)
{
    struct dispatcher *d = p->dispatcher;
    uint64_t now_us = loop_now_ms(d->loop) * 1000;
    uint64_t latest_us = now_us + d->sessions * MESSAGE_GAP_US;
    d->gaps_until_us = (d->gaps_until_us > now_us ? d->gaps_until_us : now_us) + MESSAGE_GAP_US;
    if (d->gaps_until_us > latest_us)
        d->gaps_until_us = latest_us;
    p->gathers_until_ms = d->gaps_until_us / 1000;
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
        else if (bytes > 0)
            begin_gathering(p);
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
