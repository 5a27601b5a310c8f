/* goodbye.c - a swarmd that is stopped says GOODBYE, and its containers run on. Its silence is
 * excused for the time that it asked for, unless its host stops answering (host_watch.h). */
#include "common/log.h"
#include "common/mem.h"
#include "manager/dispatcher/host_watch.h"
#include "manager/dispatcher/peers.h"

#define LOOK_MS 250

static void on_look(struct timer *timer)
{
    struct peer *p = CONTAINER_OF(timer, struct peer, goodbye.timer);
    const struct node *n = store_node(p->dispatcher->store, p->id);
    int64_t silent_ms = p->goodbye.host->silent_ms(p->goodbye.host);
    if (silent_ms == HOST_WATCH_UNKNOWN || n == NULL || n->o->state == NODE__STATE__DOWN) {
        goodbye_end(p);
        return;
    }
    if ((uint64_t)silent_ms < HOST_WATCH_PROBE_MS + peer_times(p).suspect_ms) {
        timer_start(timer, LOOK_MS);
        return;
    }
    log_warn("node %s: swarmd was stopped, and its host has not answered for %.1f s -> no longer "
             "waiting for it",
             dispatcher_name_of(p->dispatcher, p->id), (double)silent_ms / 1000);
    goodbye_end(p);
    p->excused_until_ms = 0;
    p->has_hung_up = false;
    peer_arm(p);
}

void goodbye_init(struct peer *p)
{
    timer_init(&p->goodbye.timer, p->dispatcher->loop, on_look);
}

void goodbye_begin(struct peer *p, uint64_t back_within_ms)
{
    uint64_t now_ms = loop_now_ms(p->dispatcher->loop);
    uint64_t ms =
        back_within_ms < LIVENESS_GOODBYE_MS_MAX ? back_within_ms : LIVENESS_GOODBYE_MS_MAX;
    p->excused_until_ms = now_ms + ms;
    peer_arm(p);
    throttle_log(&p->goodbyes, now_ms, LOG_INFO,
                 "node %s: restarting, expected back within %.0f s -> no tasks move until then",
                 dispatcher_name_of(p->dispatcher, p->id), (double)ms / 1000);
    if (p->wire->watch_host == NULL || p->is_relayed)
        return;
    void *conn = p->conn;
    goodbye_end(p);
    peer_end_session(p, "goodbye");
    p->goodbye.host = p->wire->watch_host(conn);
    if (p->goodbye.host != NULL)
        timer_start(&p->goodbye.timer, LOOK_MS);
}

void goodbye_end(struct peer *p)
{
    struct host_watch *host = STEAL(p->goodbye.host);
    timer_stop(&p->goodbye.timer);
    if (host != NULL)
        host->free(host);
}
