/* dispatcher.c - see dispatcher.h. */
#include "manager/dispatcher/dispatcher.h"

#include "common/ip.h"
#include "common/log.h"
#include "common/mem.h"
#include "manager/dispatcher/peers.h"
#include "manager/dispatcher/statuses.h"
#include "manager/store/change/change.h"
#include "manager/store/rules/node_status.h"
#include "proto/message.h"
#include "proto/port.h"
#include "proto/task_state.h"

struct liveness_times dispatcher_times(const struct dispatcher *d)
{
    const Cluster *c = store_cluster(d->store);
    return liveness_times(c != NULL ? c->heartbeat_period_ns : 0);
}

struct peer *dispatcher_peer(const struct dispatcher *d, struct id node)
{
    return map_get(&d->peers, node.b, ID_BYTES);
}

const char *dispatcher_name_of(const struct dispatcher *d, struct id node)
{
    const struct node *n = store_node(d->store, node);
    return n != NULL && n->o->description != NULL ? n->o->description->hostname : "?";
}

NodeReport peer_report_of(const struct node *n, Node__State state, const char *message)
{
    NodeReport r = NODE_REPORT__INIT;
    r.node_id = n->o->id;
    r.state = state;
    r.message = (char *)message;
    r.addr = n->o->addr;
    r.manager_addr = (char *)"";
    return r;
}

NodeReport peer_report_heard(const struct peer *p, const struct node *n)
{
    return p->is_shutting_down ? peer_report_of(n, NODE__STATE__SUSPECT, NODE_MESSAGE_SHUTTING_DOWN)
                               : peer_report_of(n, NODE__STATE__READY, p->complaint);
}

void peer_report(struct peer *p, const NodeReport *r)
{
    struct dispatcher *d = p->dispatcher;
    Change *c = change_new(loop_wall_ns(d->loop));
    change_report_node(c, message_copy(&r->base));
    store_update(d->store, c, NULL, NULL);
    p->reported_ms = loop_now_ms(d->loop);
}

/* ---------------------------------------------------------------- nodes come and go */

struct peer *peer_new(struct dispatcher *d, struct id node)
{
    struct peer *p = xcalloc(1, sizeof(*p));
    p->dispatcher = d;
    p->id = node;
    p->heard_ms = loop_now_ms(d->loop);
    timer_init(&p->timer, d->loop, peer_on_timer);
    registration_init(p);
    goodbye_init(p);
    list_init(&p->to_send);
    map_set(&d->peers, node.b, ID_BYTES, p);
    return p;
}

static void peer_free(struct peer *p)
{
    if (p->conn != NULL) {
        assignments_done(&p->assignments);
        files_done(&p->files);
    }
    list_remove(&p->to_send);
    timer_stop(&p->timer);
    registration_done(p);
    goodbye_end(p);
    free(p);
}

static void free_peer(void *p)
{
    peer_free(p);
}

/* A new leader has heard nobody yet: whoever was there gets the time to find it. */
static void adopt_node(struct dispatcher *d, const struct node *n)
{
    struct peer *p = peer_new(d, n->id);
    peer_ensure_raft_id(p, n);
    if (n->o->state != NODE__STATE__READY && n->o->state != NODE__STATE__SUSPECT)
        return;
    p->excused_until_ms = p->heard_ms + dispatcher_times(d).down_ms + LIVENESS_NEW_LEADER_MS;
    p->suspect_told = n->o->state == NODE__STATE__SUSPECT;
    p->is_shutting_down = node_is_shutting_down(n);
    p->suspect_ms = p->heard_ms;
    peer_arm(p);
}

void peer_ensure_raft_id(struct peer *p, const struct node *n)
{
    if (n->o->spec->role != NODE_SPEC__ROLE__MANAGER || n->o->raft_id != 0) {
        p->raft_id = 0;
        return;
    }
    NodeReport r = peer_report_of(n, n->o->state, n->o->message);
    CLEANUP(freep) char *addr = NULL;
    if (p->raft_id == 0) { /* the same when it is proposed again: the first may be on its way */
        loop_random(p->dispatcher->loop, &p->raft_id, sizeof(p->raft_id));
        p->raft_id = p->raft_id >> 1 | 1;
    }
    r.keep_state = true;
    r.raft_id = p->raft_id;
    if (n->o->manager_addr[0] == '\0' && n->o->addr[0] != '\0') {
        addr = host_port_text(n->o->addr, SWARM_PORT);
        r.manager_addr = addr;
    }
    peer_report(p, &r);
}

/* ---------------------------------------------------------------- the store's news */

static void on_node_event(struct dispatcher *d, const struct store_event *ev)
{
    struct peer *p = dispatcher_peer(d, ev->id);
    const struct node *n = store_node(d->store, ev->id);
    if (n == NULL) {
        if (p == NULL)
            return;
        if (p->conn != NULL) {
            void *conn = p->conn;
            peer_tell_removed(p);
            peer_end_session(p, "node was removed");
            p->wire->close(conn);
        }
        map_del(&d->peers, ev->id.b, ID_BYTES);
        peer_free(p);
        return;
    }
    if (p == NULL)
        p = peer_new(d, ev->id);
    else if ((ev->changed & CHANGED_STATE) != 0)
        peer_check_state(p);
    peer_ensure_raft_id(p, n);
    if (p->is_pending && n->o->state != NODE__STATE__UNKNOWN)
        peer_tell_soon(p);
    if (ev->type != STORE_CREATED && (ev->changed & (CHANGED_SPEC | CHANGED_MEMBERSHIP)) == 0)
        return;
    /* All know all managers; what a worker is called concerns the worker. */
    if (dispatcher_role_of(n) == NODE_SPEC__ROLE__MANAGER ||
        (ev->changed & CHANGED_MEMBERSHIP) != 0)
        d->tell_all = true;
    peer_tell_soon(p);
}

static void look_at(struct dispatcher *d, struct id node, struct id task, unsigned changed)
{
    struct peer *p = dispatcher_peer(d, node);
    if (p == NULL || p->conn == NULL)
        return;
    if ((changed & CHANGED_TASK_SPEC) != 0)
        assignments_mark_renewed(&p->assignments, task);
    else
        assignments_mark(&p->assignments, task);
    files_mark(&p->files, store_task(d->store, task));
    peer_send_soon(p);
}

void dispatcher_look_at(struct dispatcher *d, struct id task)
{
    const struct task *t = store_task(d->store, task);
    if (t != NULL)
        look_at(d, t->node_id, task, 0);
}

/* Could what the agent was told of the task be different now? That it runs is no news to it. */
static bool concerns_agent(const struct store_event *ev)
{
    if (ev->type != STORE_UPDATED ||
        (ev->changed & (CHANGED_NODE | CHANGED_DESIRED | CHANGED_TASK_SPEC | CHANGED_FAILING)) != 0)
        return true;
    return (ev->changed & CHANGED_STATE) != 0 &&
           (task_state_is_over(ev->state) != task_state_is_over(ev->old_state) ||
            (ev->state >= TASK_STATE__ASSIGNED) != (ev->old_state >= TASK_STATE__ASSIGNED));
}

/* All nodes renew what is longer than what is issued now. */
static void look_at_certificate_life(struct dispatcher *d)
{
    int64_t life_ns = d->ops->certificate_life_ns != NULL ? d->ops->certificate_life_ns(d->arg) : 0;
    if (life_ns == d->certificate_life_ns)
        return;
    d->certificate_life_ns = life_ns;
    dispatcher_tell(d);
}

/* Each step of a rotation has another number, and its end 0. */
static void look_at_roots(struct dispatcher *d)
{
    uint64_t step = d->roots != NULL ? d->roots->step : 0;
    object_free(d->roots);
    d->roots = d->ops->roots != NULL ? d->ops->roots(d->arg) : NULL;
    if (d->roots != NULL && d->roots->step != step)
        dispatcher_tell(d);
}

static void look_at_period(struct dispatcher *d)
{
    size_t it = 0;
    for (struct peer *p; (p = map_next(&d->peers, &it, NULL, NULL)) != NULL;)
        peer_push_period(p);
}

static void on_network_event(struct dispatcher *d)
{
    size_t it = 0;
    for (struct peer *p; (p = map_next(&d->peers, &it, NULL, NULL)) != NULL;)
        registration_on_network(p);
}

static void on_store_event(struct store_watcher *w, const struct store_event *ev)
{
    struct dispatcher *d = CONTAINER_OF(w, struct dispatcher, watcher);
    if (ev->kind == OBJECT_KIND__OBJECT_CLUSTER) {
        look_at_certificate_life(d);
        look_at_roots(d);
        look_at_period(d);
    }
    if (ev->kind == OBJECT_KIND__OBJECT_RESOURCE && ev->resource == RESOURCE__KIND__NETWORK)
        on_network_event(d);
    if (ev->kind == OBJECT_KIND__OBJECT_NODE) {
        on_node_event(d, ev);
        return;
    }
    if (ev->kind == OBJECT_KIND__OBJECT_TASK && !id_is_none(ev->node_id) && concerns_agent(ev))
        look_at(d, ev->node_id, ev->id, ev->changed);
}

/* ---------------------------------------------------------------- what agents say */

void dispatcher_on_call(struct dispatcher *d, const struct wire_ops *wire, void *conn,
                        struct id node, uint16_t method, uint64_t call_id, const uint8_t *p,
                        size_t n)
{
    struct peer *peer = dispatcher_peer(d, node);
    if (method == METHOD__SESSION)
        session_on_begin(d, wire, conn, node, call_id, p, n);
    else if (peer == NULL || peer->conn != conn)
        wire->fail(conn, call_id, ERR_PRECONDITION, "no session: call SESSION first");
    else if (method == METHOD__STATUSES)
        statuses_add(d->statuses, wire, conn, node, call_id, p, n);
    else if (method == METHOD__LEAVE)
        session_on_leave(peer, call_id);
    else
        wire->fail(conn, call_id, ERR_UNIMPLEMENTED, "the leader does not support this call");
}

void dispatcher_on_note(struct dispatcher *d, void *conn, struct id node, uint16_t method,
                        const uint8_t *p, size_t n)
{
    struct peer *peer = dispatcher_peer(d, node);
    if (peer == NULL || peer->conn != conn)
        return;
    if (method == METHOD__HEARTBEAT)
        session_on_heartbeat(peer, p, n);
    else if (method == METHOD__GOODBYE)
        session_on_goodbye(peer, p, n);
    else if (method == METHOD__ENDPOINTS_SET && d->ops->on_endpoints_set != NULL)
        d->ops->on_endpoints_set(d->arg, node, p, n);
    else if (method == METHOD__HOST_PORTS && d->ops->on_host_ports != NULL)
        d->ops->on_host_ports(d->arg, node, p, n);
}

void dispatcher_on_closed(struct dispatcher *d, void *conn, struct id node)
{
    struct peer *p = dispatcher_peer(d, node);
    statuses_on_closed(d->statuses, conn);
    if (p != NULL && p->conn == conn)
        peer_end_session(p, "connection closed");
}

size_t dispatcher_sessions(const struct dispatcher *d)
{
    size_t n = 0, it = 0;
    for (const struct peer *p; (p = map_next(&d->peers, &it, NULL, NULL)) != NULL;)
        n += p->conn != NULL;
    return n;
}

bool dispatcher_has_session(const struct dispatcher *d, const void *conn, struct id node)
{
    const struct peer *p = dispatcher_peer(d, node);
    return p != NULL && p->conn == conn;
}

int dispatcher_note(struct dispatcher *d, struct id node, uint16_t method, const void *p, size_t n)
{
    struct peer *peer = dispatcher_peer(d, node);
    if (peer == NULL || peer->conn == NULL)
        return ERR_UNAVAILABLE;
    return peer->wire->note(peer->conn, method, p, n);
}

bool dispatcher_is_full(const struct dispatcher *d, struct id node)
{
    const struct peer *p = dispatcher_peer(d, node);
    return p != NULL && p->conn != NULL && p->wire->is_full(p->conn);
}

/* ---------------------------------------------------------------- life */

struct dispatcher *dispatcher_new(struct loop *loop, struct store *store,
                                  const struct dispatcher_ops *ops, void *arg)
{
    struct dispatcher *d = xcalloc(1, sizeof(*d));
    d->loop = loop;
    d->store = store;
    d->ops = ops;
    d->arg = arg;
    map_init(&d->peers, 0);
    d->statuses = statuses_new(loop, store, ops->lagged, arg);
    delivery_init(d);
    telling_init(d);
    look_at_certificate_life(d);
    look_at_roots(d);
    d->watcher.on_event = on_store_event;
    store_watch(store, &d->watcher);
    for (const struct node *n = store_next_node(store, NULL); n != NULL;
         n = store_next_node(store, n))
        adopt_node(d, n);
    return d;
}

void dispatcher_free(struct dispatcher *d)
{
    if (d == NULL)
        return;
    delivery_stop(d);
    telling_stop(d);
    store_unwatch(d->store, &d->watcher);
    statuses_free(d->statuses);
    object_free(d->roots);
    map_done(&d->peers, free_peer);
    free(d);
}
