/* leader_wait.c - see leader_wait.h. */
#include "manager/membership/leader_wait.h"

#include <stdbool.h>
#include <string.h>

#include "common/ip.h"
#include "common/list.h"
#include "common/loop.h"
#include "common/map.h"
#include "common/mem.h"
#include "proto/message.h"
#include "proto/node.pb-c.h"

#define REQUEST_FIELDS_MAX 16

struct leader_wait {
    struct loop *loop;
    const struct leader_wait_ops *ops;
    void *arg;
    struct list calls;  /* struct held_call, the oldest first */
    struct map by_conn; /* the same */
    struct timer poll;  /* raft does not tell a follower of a new leader */
};

struct held_call {
    struct list link;
    struct rpc *conn;
    uint64_t call_id;
    uint64_t asked_ms, until_ms;
    uint64_t term; /* in a later one the unreachable manager may be back, and lead */
    char unreachable_addr[HOST_BYTES + 8];
};

static bool must_wait(const struct leader_wait *w, const struct held_call *c, const char *leader)
{
    if (leader == NULL || loop_now_ms(w->loop) >= c->until_ms)
        return false;
    return leader[0] == '\0' ||
           (strcmp(leader, c->unreachable_addr) == 0 && w->ops->term(w->arg) == c->term &&
            w->ops->silent_ms(w->arg) >= loop_now_ms(w->loop) - c->asked_ms);
}

static void on_poll(struct timer *t)
{
    struct leader_wait *w = CONTAINER_OF(t, struct leader_wait, poll);
    const char *leader = w->ops->leader_addr(w->arg);
    unsigned answers = 0;
    LIST_FOR_EACH(c, &w->calls, struct held_call, link) {
        if (must_wait(w, c, leader))
            continue;
        w->ops->answer(w->arg, c->conn, c->call_id);
        leader_wait_on_closed(w, c->conn);
        if (++answers == LEADER_WAIT_TURN_ANSWERS)
            break;
    }
    if (!list_empty(&w->calls))
        timer_start(t, answers == LEADER_WAIT_TURN_ANSWERS ? 0 : LEADER_WAIT_POLL_MS);
}

struct leader_wait *leader_wait_new(struct loop *loop, const struct leader_wait_ops *ops, void *arg)
{
    struct leader_wait *w = xcalloc(1, sizeof(*w));
    w->loop = loop;
    w->ops = ops;
    w->arg = arg;
    list_init(&w->calls);
    map_init(&w->by_conn, 0);
    timer_init(&w->poll, loop, on_poll);
    return w;
}

void leader_wait_free(struct leader_wait *w)
{
    if (w == NULL)
        return;
    timer_stop(&w->poll);
    map_done(&w->by_conn, free);
    free(w);
}

void leader_wait_on_call(struct leader_wait *w, struct rpc *conn, uint64_t call_id,
                         const uint8_t *p, size_t n)
{
    struct held_call call = {.conn = conn,
                             .call_id = call_id,
                             .asked_ms = loop_now_ms(w->loop),
                             .term = w->ops->term(w->arg)};
    WhoLeadsRequest *q =
        message_unpack_within(&who_leads_request__descriptor, REQUEST_FIELDS_MAX, n, p, NULL);
    if (q != NULL) {
        call.until_ms = loop_now_ms(w->loop) +
                        (q->wait_ms < LEADER_WAIT_MS_MAX ? q->wait_ms : LEADER_WAIT_MS_MAX);
        memcpy(call.unreachable_addr, q->unreachable_addr,
               strnlen(q->unreachable_addr, sizeof(call.unreachable_addr) - 1));
        who_leads_request__free_unpacked(q, NULL);
    }
    if (!must_wait(w, &call, w->ops->leader_addr(w->arg)) ||
        map_get(&w->by_conn, &conn, sizeof(struct rpc *)) != NULL) {
        w->ops->answer(w->arg, conn, call_id);
        return;
    }
    struct held_call *held = xmemdup(&call, sizeof(call));
    list_add_tail(&w->calls, &held->link);
    map_set(&w->by_conn, &conn, sizeof(struct rpc *), held);
    if (!timer_running(&w->poll))
        timer_start(&w->poll, LEADER_WAIT_POLL_MS);
}

void leader_wait_on_closed(struct leader_wait *w, struct rpc *conn)
{
    struct held_call *c = map_del(&w->by_conn, &conn, sizeof(struct rpc *));
    if (c == NULL)
        return;
    list_remove(&c->link);
    free(c);
}
