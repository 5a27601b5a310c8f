/* gate.c - see gate.h. */
#include "manager/gate/gate.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/buf.h"
#include "common/crypto/x509.h"
#include "common/ip.h"
#include "common/list.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/listener.h"
#include "common/net/read_budget.h"
#include "common/net/rpc.h"
#include "common/net/throttle.h"
#include "common/net/turnstile.h"
#include "common/tls/tls.h"
#include "common/tls/tls_hint.h"
#include "manager/ca/ca.h"
#include "manager/gate/guests.h"
#include "manager/store/rules/recovery.h"
#include "manager/store/store.h"
#include "proto/node.pb-c.h"
#include "proto/node/leader_hint.h"
#include "proto/port.h"

#define USER_TIMEOUT_MS 5000
#define LOOK_AGAIN_MS   (UINT64_C(3600) * 1000) /* at a session's certificate: clocks are set */

static const char *const protocols[] = {"swarm-rpc", "swarm-raft", "swarm-api", "swarm-join", NULL};

struct gate {
    struct loop *loop;
    struct store *store;
    const struct gate_ops *ops;
    void *arg;
    struct store_watcher watcher;
    struct listener *listener;
    struct tls_ctx *server_tls, *raft_tls, *api_tls;
    struct list nodes, strangers; /* struct peer; the refused are among the strangers */
    struct list leaving;          /* nodes that gate_send_away() has yet to tell */
    size_t n_nodes, n_strangers;
    struct turnstile stranger_places;
    struct read_budget reads; /* of nodes and strangers; never raft's */
    struct buf last_note;     /* for those who are leaving */
    struct defer send_away;
    struct gate_numbers numbers;
    bool follows;
    struct guests guests;
    uint64_t root_step;                        /* RootCa.step, as last seen */
    unsigned hurry;                            /* 1 but in tests */
    struct throttle dropped, refused, crowded; /* lines that callers cause */

    bool closing;
    void (*closed)(void *arg);
    void *closed_arg;
    struct defer finish_close;
};

/* One rpc connection: of a node, of a stranger who wants to join, or of one that we refuse. */
struct peer {
    struct list link;
    struct gate *gate;
    struct rpc *conn;       /* NULL: a stranger that waits for a place, ... */
    struct stream *waiting; /* ... with this stream, paused */
    struct turnstile_place stranger_place;
    struct id node;                /* none: a stranger, or refused when it came */
    struct guest_connection place; /* of a node */
    int64_t not_after_ns;          /* of its certificate */
    bool has_session;              /* SESSION was called over it */
    struct err *refusal;           /* why it is refused; NULL: it is not */
    struct timer timer;            /* when it must go, or be looked at again */
};

static bool is_node(const struct peer *p)
{
    return !id_is_none(p->node);
}

/* Ends it when what is queued is sent, for which it has GATE_REFUSED_MS. */
static void peer_finish(struct peer *p)
{
    if (p->conn == NULL) {
        stream_close(p->waiting);
        return;
    }
    rpc_close(p->conn, true);
    timer_start(&p->timer, GATE_REFUSED_MS / p->gate->hurry);
    guests_leave(&p->place);
}

static X509 *certificate_of(const struct peer *p)
{
    struct stream *s = rpc_stream(p->conn);
    return s != NULL ? stream_peer_certificate(s) : NULL;
}

/* A session lives as long as the certificate that it began with. */
static void look_again(struct peer *p)
{
    const struct gate *g = p->gate;
    struct err e = {0};
    struct x509_facts f;
    X509 *c = certificate_of(p);
    if (c == NULL || ca_check_age(c, loop_wall_ns(g->loop), &e) < 0 || x509_facts(c, &f, &e) < 0) {
        log_info("node %s: %s -> its session ends", id_text(p->node).s, e.msg);
        peer_finish(p);
        return;
    }
    int64_t left_ms =
        (f.not_after_ns + X509_CLOCKS_APART_NS - loop_wall_ns(g->loop)) / 1000000 + 1000;
    timer_start(&p->timer, (uint64_t)left_ms < LOOK_AGAIN_MS ? (uint64_t)left_ms : LOOK_AGAIN_MS);
}

static void turn_away(struct peer *p)
{
    struct gate *g = p->gate;
    throttle_log(&g->dropped, loop_now_ms(g->loop), LOG_INFO,
                 "%s: too many connections from unauthenticated peers -> closed",
                 stream_peer_address(p->waiting));
    turnstile_leave(&g->stranger_places, &p->stranger_place);
    stream_close(p->waiting);
}

static void on_peer_timer(struct timer *t)
{
    struct peer *p = CONTAINER_OF(t, struct peer, timer);
    if (p->has_session && p->place.guest != NULL)
        look_again(p);
    else if (p->conn == NULL)
        turn_away(p);
    else
        rpc_close(p->conn, false); /* has had its time, to call or to take its answer */
}

static void refuse_call(struct peer *p, uint64_t call_id, const struct err *e)
{
    rpc_fail(p->conn, call_id, e->code, e->msg);
    peer_finish(p);
}

/* A node calls: has it been removed, or its certificate revoked, since it came? Then it hears so,
 * as the last thing. If its certificate has ended, it may renew it over the same connection. */
static void on_node_call(struct peer *p, uint16_t method, uint64_t call_id, const uint8_t *payload,
                         size_t n)
{
    struct gate *g = p->gate;
    const struct node *node = NULL;
    struct err e = {0};
    int64_t now_ns = loop_wall_ns(g->loop);
    if (ca_find_node(g->store, p->node, &node, &e) < 0) {
        p->refusal = xmemdup(&e, sizeof(e));
        refuse_call(p, call_id, &e);
        return;
    }
    size_t max = method == METHOD__STATUSES ? GATE_STATUSES_BYTES : GATE_CALL_BYTES;
    if (method == METHOD__SESSION && store_is_in_grace(g->store))
        max = GATE_STATUSES_BYTES; /* it lists the node's tasks */
    bool is_way_back = method == METHOD__RENEW || method == METHOD__WHO_LEADS;
    if (!is_way_back && now_ns > p->not_after_ns &&
        ca_check_age(certificate_of(p), now_ns, &e) < 0) {
        rpc_fail(p->conn, call_id, e.code, e.msg);
    } else if (method == METHOD__JOIN) {
        rpc_fail(p->conn, call_id, ERR_DENIED, "this node is already part of the swarm");
    } else if (n > max) {
        rpc_fail(p->conn, call_id, ERR_LIMIT, "the request exceeds the size limit");
    } else if (method == METHOD__RENEW && node->o->left) {
        rpc_fail(p->conn, call_id, ERR_DENIED,
                 "this node has left the swarm: leave with --force, and join again");
    } else if (method == METHOD__RENEW && !guest_may_renew(&p->place, loop_now_ms(g->loop))) {
        rpc_fail(p->conn, call_id, ERR_LIMIT,
                 "this node has requested too many certificates recently: try again in a minute");
    } else if (method == METHOD__SESSION &&
               !guest_may_begin_session(&p->place, loop_now_ms(g->loop))) {
        rpc_fail(p->conn, call_id, ERR_LIMIT,
                 "this node has started too many sessions recently: try again in a second");
    } else if (method == METHOD__ATTACH && !guest_may_attach(&p->place, loop_now_ms(g->loop))) {
        rpc_fail(p->conn, call_id, ERR_LIMIT,
                 "this node has attached too many containers recently: try again in a second");
    } else {
        if (method == METHOD__SESSION && !p->has_session) {
            p->has_session = true;
            look_again(p);
        }
        g->ops->on_call(g->arg, p->conn, p->node, method, call_id, payload, n);
    }
}

static void on_call(struct rpc *conn, void *arg, uint16_t method, uint64_t call_id,
                    const uint8_t *payload, size_t n)
{
    struct peer *p = arg;
    struct err e = {0};
    const struct gate *g = p->gate;
    if (g->ops->intercept != NULL && g->ops->intercept(g->arg, conn, method, call_id, payload, n))
        return;
    if (p->refusal != NULL) {
        refuse_call(p, call_id, p->refusal);
    } else if (is_node(p)) {
        on_node_call(p, method, call_id, payload, n);
    } else if (method != METHOD__JOIN) {
        (void)err_set(&e, ERR_DENIED, "only JOIN may be called without a certificate");
        refuse_call(p, call_id, &e);
    } else {
        p->gate->ops->on_call(p->gate->arg, conn, p->node, method, call_id, payload, n);
    }
}

static void on_note(struct rpc *conn, void *arg, uint16_t method, const uint8_t *payload, size_t n)
{
    struct peer *p = arg;
    if (p->refusal == NULL && is_node(p))
        p->gate->ops->on_note(p->gate->arg, conn, p->node, method, payload, n);
}

static void finish_close_if_done(struct gate *g)
{
    if (g->closing && g->n_nodes + g->n_strangers == 0 && g->listener == NULL)
        defer_call(&g->finish_close);
}

static void admit_strangers(struct gate *g);

static void peer_free(struct peer *p)
{
    struct gate *g = p->gate;
    if (is_node(p))
        g->n_nodes--;
    else
        g->n_strangers--;
    guests_leave(&p->place);
    turnstile_leave(&g->stranger_places, &p->stranger_place);
    timer_stop(&p->timer);
    list_remove(&p->link);
    free(p->refusal);
    free(p);
    admit_strangers(g);
    finish_close_if_done(g);
}

static void on_closed(struct rpc *conn, void *arg, int rv, const struct err *e)
{
    struct peer *p = arg;
    struct gate *g = p->gate;
    bool was_refused = !is_node(p) && p->refusal != NULL; /* when it came: nobody knows it */
    if (p->place.guest != NULL && rv != ERR_EOF && rv != ERR_CANCELED)
        throttle_log(&p->place.guest->lost, loop_now_ms(g->loop), LOG_INFO,
                     "node %s: connection lost: %s", id_text(p->node).s, e->msg);
    /* Also of strangers, and of those refused since they came: their calls may still wait. */
    if (!was_refused)
        g->ops->on_closed(g->arg, conn, p->node);
    peer_free(p);
}

static const struct rpc_ops rpc_ops = {
    .on_call = on_call, .on_note = on_note, .on_closed = on_closed};
static const struct stream_ops deaf_ops; /* a stream that we only close */

static void drop(struct gate *g, struct stream *s, const char *why)
{
    throttle_log(&g->dropped, loop_now_ms(g->loop), LOG_INFO, "%s: %s -> closed",
                 stream_peer_address(s), why);
    stream_set_ops(s, &deaf_ops, NULL);
    stream_close(s);
}

static struct peer *peer_new(struct gate *g, struct list *list, uint64_t time_ms)
{
    struct peer *p = xcalloc(1, sizeof(*p));
    p->gate = g;
    timer_init(&p->timer, g->loop, on_peer_timer);
    list_add_tail(list, &p->link);
    timer_start(&p->timer, time_ms / g->hurry);
    return p;
}

/* Anybody can come here, so all that it can make us hold is small. */
static void serve_stranger(struct peer *p)
{
    static const struct rpc_options of_strangers = {.max_frame_bytes = GATE_STRANGER_BYTES,
                                                    .max_calls = 1,
                                                    .max_queued_bytes = GATE_UNSENT_BYTES,
                                                    .ends_on_error = true},
                                    of_refused = {.max_frame_bytes = GATE_REFUSED_BYTES,
                                                  .max_calls = 1,
                                                  .max_queued_bytes = GATE_UNSENT_BYTES,
                                                  .ends_on_error = true};
    bool is_refused = p->refusal != NULL;
    timer_start(&p->timer, (is_refused ? GATE_REFUSED_MS : GATE_STRANGER_MS) / p->gate->hurry);
    p->conn = rpc_new(STEAL(p->waiting), is_refused ? &of_refused : &of_strangers, &rpc_ops, p);
}

static void admit_strangers(struct gate *g)
{
    struct turnstile_place *next = NULL;
    while (!g->closing && (next = turnstile_next(&g->stranger_places)) != NULL)
        serve_stranger(CONTAINER_OF(next, struct peer, stranger_place));
}

static void on_waiting_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    (void)s, (void)rv, (void)e;
    peer_free(arg);
}

/* `refusal` NULL: it may join. Its handshake is paid for, so it may wait a moment for a place: many
 * hosts behind one address join at once. */
static void take_stranger(struct gate *g, struct stream *s, const struct err *refusal)
{
    static const struct stream_ops waiting_ops = {.on_closed = on_waiting_closed};
    struct peer *p = peer_new(g, &g->strangers, GATE_STRANGER_WAIT_MS);
    p->refusal = refusal != NULL ? xmemdup(refusal, sizeof(*refusal)) : NULL;
    p->waiting = s;
    g->n_strangers++;
    stream_set_ops(s, &waiting_ops, p);
    stream_set_read_budget(s, &g->reads);
    if (turnstile_enter(&g->stranger_places, &p->stranger_place, stream_peer_ip(s))) {
        serve_stranger(p);
        return;
    }
    struct turnstile_place *excess = turnstile_excess(&g->stranger_places);
    if (excess != NULL)
        turn_away(CONTAINER_OF(excess, struct peer, stranger_place));
}

static void take_node(struct gate *g, struct stream *s, struct id node)
{
    if (g->n_nodes >= GATE_NODES_MAX) {
        drop(g, s, "too many connections from nodes");
        return;
    }
    struct peer *p = peer_new(g, &g->nodes, GATE_IDLE_MS);
    p->node = node;
    g->n_nodes++;
    struct x509_facts f;
    p->not_after_ns = x509_facts(stream_peer_certificate(s), &f, NULL) == 0 ? f.not_after_ns : 0;
    const struct rpc_options of_nodes = {.max_in_bytes = GATE_NODE_BYTES,
                                         .max_calls = GATE_NODE_CALLS,
                                         .traffic = &g->numbers.traffic};
    stream_set_read_budget(s, &g->reads);
    p->conn = rpc_new(s, &of_nodes, &rpc_ops, p);
    struct guest_connection *oldest = guests_enter(&g->guests, node, &p->place);
    if (oldest != NULL) {
        throttle_log(&g->crowded, loop_now_ms(g->loop), LOG_WARN,
                     "node %s: more than %d connections -> the oldest is closed", id_text(node).s,
                     GUEST_CONNECTIONS_MAX);
        rpc_close(CONTAINER_OF(oldest, struct peer, place)->conn, false);
    }
}

static void on_accept(struct listener *ln, void *arg, struct stream *s)
{
    (void)ln;
    struct gate *g = arg;
    const char *alpn = stream_alpn(s);
    X509 *c = stream_peer_certificate(s);
    const struct node *node;
    struct err e = {0};
    g->numbers.handshakes++;
    if (strcmp(alpn, "swarm-join") == 0) {
        take_stranger(g, s, NULL);
    } else if (strcmp(alpn, "swarm-raft") == 0) {
        g->ops->on_raft(g->arg, s); /* the transport asks who it is, and answers in its own words */
    } else if (strcmp(alpn, "swarm-api") == 0) {
        if (ca_identify_manager(g->store, c, loop_wall_ns(g->loop), &node, &e) < 0)
            drop(g, s, e.msg);
        else
            g->ops->on_api(g->arg, s, node->id);
    } else if (strcmp(alpn, "swarm-rpc") != 0) {
        drop(g, s, "offers no supported protocol (no ALPN)");
    } else if (ca_identify_of_any_age(g->store, c, &node, &e) == 0) {
        take_node(g, s, node->id);
    } else {
        throttle_log(&g->refused, loop_now_ms(g->loop), LOG_INFO, "%s: %s -> refused",
                     stream_peer_address(s), e.msg);
        take_stranger(g, s, &e);
    }
}

static void on_store_event(struct store_watcher *w, const struct store_event *ev)
{
    struct gate *g = CONTAINER_OF(w, struct gate, watcher);
    const Cluster *c = store_cluster(g->store);
    if (ev->kind == OBJECT_KIND__OBJECT_CLUSTER && c != NULL && c->ca != NULL &&
        c->ca->step != g->root_step) {
        g->root_step = c->ca->step;
        guests_allow_renewals(&g->guests);
    }
    if (ev->kind != OBJECT_KIND__OBJECT_NODE || ev->type != STORE_REMOVED)
        return;
    /* The dispatcher may have told it why, a moment ago. */
    for (struct guest_connection *gone; (gone = guests_oldest(&g->guests, ev->id)) != NULL;)
        peer_finish(CONTAINER_OF(gone, struct peer, place));
    guests_forget(&g->guests, ev->id);
}

static void on_send_away(struct defer *d)
{
    struct gate *g = CONTAINER_OF(d, struct gate, send_away);
    for (unsigned n = 0; n < GATE_TURN_CLOSES && !list_empty(&g->leaving); n++) {
        struct peer *p = LIST_FIRST(&g->leaving, struct peer, link);
        list_remove(&p->link);
        list_add_tail(&g->nodes, &p->link);
        /* Without the note, the end says enough. */
        (void)rpc_note(p->conn, METHOD__WHO_LEADS, g->last_note.data, g->last_note.len);
        peer_finish(p);
    }
    if (!list_empty(&g->leaving))
        defer_call(&g->send_away);
}

static void on_finish_close(struct defer *d)
{
    struct gate *g = CONTAINER_OF(d, struct gate, finish_close);
    g->closed(g->closed_arg);
}

struct gate *gate_new(struct loop *loop, struct store *store, const struct gate_ops *ops, void *arg)
{
    struct gate *g = xcalloc(1, sizeof(*g));
    g->loop = loop;
    g->store = store;
    g->ops = ops;
    g->arg = arg;
    g->hurry = 1;
    uint64_t seed;
    loop_random(loop, &seed, sizeof(seed));
    guests_init(&g->guests, seed);
    list_init(&g->nodes);
    list_init(&g->strangers);
    list_init(&g->leaving);
    turnstile_init(&g->stranger_places, GATE_STRANGERS_MAX, GATE_STRANGERS_WAITING_MAX, seed);
    g->stranger_places.inside_of_one_max = GATE_STRANGERS_OF_ONE;
    read_budget_init(&g->reads, loop);
    defer_init(&g->send_away, loop, on_send_away);
    defer_init(&g->finish_close, loop, on_finish_close);
    g->watcher.on_event = on_store_event;
    store_watch(store, &g->watcher);
    return g;
}

/* Whom we dial must be a manager: a worker's certificate is of the same CA. */
static int check_manager(void *arg, X509 *leaf, struct err *e)
{
    const struct gate *g = arg;
    const struct node *node;
    return ca_identify_manager(g->store, leaf, loop_wall_ns(g->loop), &node, e);
}

/* `check`: NULL where somebody else asks who it is, and since when its certificate has ended. */
static int client_tls(struct tls_ctx **ret, const char *alpn, const char *certificate_pem,
                      const char *key_pem, const char *root_pem,
                      int (*check)(void *arg, X509 *leaf, struct err *e), struct gate *g,
                      struct err *e)
{
    const char *const offered[] = {alpn, NULL};
    struct tls_options opt = {.internal = true,
                              .chain_pem = certificate_pem,
                              .key_pem = key_pem,
                              .roots_pem = root_pem,
                              .verify = TLS_VERIFY_REQUIRE,
                              .alpn = offered,
                              .expired_grace_s =
                                  check != NULL ? X509_CLOCKS_APART_S : X509_NODE_GRACE_S,
                              .ignores_not_before = true,
                              .check_peer = check,
                              .arg = g};
    return tls_ctx_new(ret, &opt, e);
}

int gate_set_certificate(struct gate *g, const char *certificate_pem, const char *key_pem,
                         const char *root_pem, struct err *e)
{
    CLEANUP(tls_ctx_unrefp) struct tls_ctx *server = NULL;
    CLEANUP(tls_ctx_unrefp) struct tls_ctx *raft = NULL;
    CLEANUP(tls_ctx_unrefp) struct tls_ctx *api = NULL;
    struct tls_options opt = {.server = true,
                              .internal = true,
                              .chain_pem = certificate_pem,
                              .key_pem = key_pem,
                              .roots_pem = root_pem,
                              .verify = TLS_VERIFY_REQUEST,
                              .alpn = protocols,
                              .roots_for_alpn = "swarm-join",
                              .expired_grace_s = X509_NODE_GRACE_S,
                              .ignores_not_before = true};
    if (tls_ctx_new(&server, &opt, e) < 0 ||
        client_tls(&raft, "swarm-raft", certificate_pem, key_pem, root_pem, NULL, g, e) < 0 ||
        client_tls(&api, "swarm-api", certificate_pem, key_pem, root_pem, check_manager, g, e) < 0)
        return err_wrap(e, "this manager's certificate");
    tls_ctx_unref(g->server_tls);
    tls_ctx_unref(g->raft_tls);
    tls_ctx_unref(g->api_tls);
    g->server_tls = STEAL(server);
    g->raft_tls = STEAL(raft);
    g->api_tls = STEAL(api);
    gate_set_follows(g, g->follows);
    if (g->listener != NULL)
        listener_set_tls(g->listener, g->server_tls);
    return 0;
}

/* An election must not wait behind the thousands of agents that the lost leader has set off. */
static bool is_manager_address(void *arg, struct ip peer)
{
    const struct gate *g = arg;
    for (const struct node *n = store_next_manager(g->store, NULL); n != NULL;
         n = store_next_manager(g->store, n)) {
        char host[HOST_BYTES];
        uint16_t port = 0;
        struct ip ip;
        if ((ip_parse(n->o->addr, &ip) && ip_equal(ip, peer)) ||
            (host_port_parse(n->o->manager_addr, SWARM_PORT, host, &port, NULL) == 0 &&
             ip_parse(host, &ip) && ip_equal(ip, peer)))
            return true;
    }
    return false;
}

int gate_listen(struct gate *g, const char *host, uint16_t port, struct err *e)
{
    assert(g->server_tls != NULL);
    struct listener_options opt = {
        .stream = {.tls = g->server_tls, .tcp_user_timeout_ms = USER_TIMEOUT_MS},
        .max_streams = GATE_NODES_MAX + GATE_STRANGERS_MAX + GATE_STRANGERS_WAITING_MAX +
                       GATE_HANDSHAKES_MAX + GATE_WAITING_MAX + 256,
        .max_handshakes = GATE_HANDSHAKES_MAX,
        .max_waiting = GATE_WAITING_MAX,
        .is_urgent = is_manager_address};
    int rv = listener_new_tcp(&g->listener, g->loop, host, port, &opt, on_accept, g, e);
    return rv < 0 ? err_wrap(e, "listen for the swarm on %s:%u", host, port) : 0;
}

uint16_t gate_port(const struct gate *g)
{
    return g->listener != NULL ? listener_port(g->listener) : 0;
}

struct tls_ctx *gate_client_tls(struct gate *g, const char *alpn)
{
    return strcmp(alpn, "swarm-raft") == 0 ? g->raft_tls : g->api_tls;
}

void gate_send_away(struct gate *g, const void *p, size_t n)
{
    buf_done(&g->last_note);
    buf_add(&g->last_note, p, n);
    list_splice(&g->leaving, &g->nodes);
    on_send_away(&g->send_away);
}

const struct gate_numbers *gate_numbers(const struct gate *g)
{
    return &g->numbers;
}

void gate_hurry(struct gate *g, unsigned times)
{
    g->hurry = times;
}

void gate_set_follows(struct gate *g, bool follows)
{
    g->follows = follows;
    if (g->server_tls != NULL)
        tls_ctx_refuse_hint(g->server_tls, follows ? LEADER_HINT : NULL);
}

static void on_listener_closed(void *arg)
{
    struct gate *g = arg;
    g->listener = NULL;
    finish_close_if_done(g);
}

void gate_close(struct gate *g, void (*closed)(void *arg), void *arg)
{
    assert(!g->closing);
    g->closing = true;
    g->closed = closed;
    g->closed_arg = arg;
    list_splice(&g->nodes, &g->leaving);
    LIST_FOR_EACH(p, &g->nodes, struct peer, link)
        peer_finish(p);
    LIST_FOR_EACH(p, &g->strangers, struct peer, link)
        peer_finish(p);
    if (g->listener != NULL)
        listener_close(g->listener, on_listener_closed, g);
    finish_close_if_done(g);
}

void gate_free(struct gate *g)
{
    if (g == NULL)
        return;
    assert(g->n_nodes + g->n_strangers == 0 && g->listener == NULL);
    guests_done(&g->guests);
    turnstile_done(&g->stranger_places);
    read_budget_done(&g->reads);
    buf_done(&g->last_note);
    defer_cancel(&g->send_away);
    defer_cancel(&g->finish_close);
    store_unwatch(g->store, &g->watcher);
    tls_ctx_unref(g->server_tls);
    tls_ctx_unref(g->raft_tls);
    tls_ctx_unref(g->api_tls);
    free(g);
}
