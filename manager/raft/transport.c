/* transport.c - see transport.h. One struct link per connection, whichever side dialled. */
#include "manager/raft/transport.h"

#include <assert.h>
#include <netinet/tcp.h>
#include <raft.h>
#include <raft/uv.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "common/buf.h"
#include "common/list.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/net/stream.h"
#include "common/net/throttle.h"
#include "common/reason.h"
#include "common/tls/tls.h"
#include "manager/raft/frames.h"
#include "manager/raft/hello.h"
#include "manager/raft/membership.h"
#include "manager/store/store.h"
#include "proto/message.h"

#define HELLO_TIMEOUT_MS   3000
#define PUMP_HIGH_BYTES    (1024 * 1024) /* where one side stops reading because the other is slow */
#define PEER_TIMEOUT_MS    5000 /* unacknowledged bytes: libraft has no time out of its own */
#define PEER_ACTIVE_MS     1000 /* a peer that has sent within this time is still at its address */
#define REASONS_MAX        256  /* peers whose last reason is remembered */
#define UNPROVEN_LINKS_MAX 64   /* accepted connections that have not said a good hello yet */
#define UNPROVEN_OF_ONE    8    /* of them of one node: it alone fills no house */
#define REFUSED_LINKS_MAX  32   /* who are told why they are refused; the next are only closed */

struct transport {
    struct raft_uv_transport raft; /* what libraft sees */
    struct loop *loop;
    struct id cluster_id;
    uint64_t epoch;
    uint64_t raft_id;
    const struct transport_ops *ops;
    void *arg;
    raft_uv_accept_cb accept_cb;
    raft_uv_transport_close_cb close_cb;
    struct list links;
    size_t unproven, n_refused;
    struct throttle dropped, refused_lines;
    struct map refusals; /* raft id -> the reason last logged, of those who refuse us */
    struct map refused;  /* the same, of those whom we refuse */
    uint64_t closed_by;  /* the last peer to close a connection that it had dialled; 0: none */
    struct defer finish_close;
    bool closing;
};

enum link_state {
    LINK_DIALLING, /* we connect, or wait for the peer's answer to our hello */
    LINK_GREETING, /* accepted; wait for the peer's hello */
    LINK_REFUSED,  /* accepted; takes its refusal, for as long as a hello may take */
    LINK_PUMPING,  /* libraft has its end */
    LINK_CLOSING,
};

/* One TLS connection, and once it is proven the pair of sockets behind it. */
struct link {
    struct transport *t;
    struct list link;
    enum link_state state;
    uint64_t peer;
    struct id node; /* accepted: whose certificate it showed */
    bool dialled;
    bool broken;        /* dialled: the peer's end has gone, and libraft has not closed */
    bool peer_refuses;  /* accepted: our last connection to the peer was refused */
    bool is_second_try; /* dialled */
    char host[256];     /* dialled */
    uint16_t port;
    struct raft_uv_connect *req; /* dialled, until its callback fired */
    struct stream *tls;          /* NULL once closed */
    struct stream *local;        /* our end of the socketpair; NULL before and after */
    uv_stream_t *reader;         /* accepted: libraft's end; it may be freed after PUMPING */
    struct buf hello;            /* what of the peer's hello has arrived */
    struct frames frames;        /* accepted: what libraft reads is looked at first */
    struct timer hello_timer;
    char *advertised;  /* accepted and welcomed: as in the peer's hello; else NULL */
    uint64_t heard_ms; /* accepted: when the peer last sent a message */
};

static const struct stream_ops tls_ops, local_ops, deaf_ops; /* the last hears nothing */

/* Marks the open connections from `peer`. False if there is none. */
static bool set_peer_refuses(struct transport *t, uint64_t peer, bool refuses)
{
    bool has_link = false;
    LIST_FOR_EACH(k, &t->links, struct link, link) {
        if (k->dialled || k->peer != peer || k->state != LINK_PUMPING)
            continue;
        k->peer_refuses = refuses;
        has_link = true;
    }
    return has_link;
}

/* The peer's host has refused a connection. The peer is gone now, or when its own have closed. */
static void check_gone(struct transport *t, uint64_t peer)
{
    bool has_link = set_peer_refuses(t, peer, true);
    if (!has_link && t->closed_by == peer && !t->closing && t->ops->gone != NULL)
        t->ops->gone(t->arg, peer);
}

static void link_dial(struct link *k)
{
    struct transport *t = k->t;
    struct stream_options opt = {.tls = t->ops->tls(t->arg),
                                 .connect_timeout_ms = HELLO_TIMEOUT_MS,
                                 .handshake_timeout_ms = HELLO_TIMEOUT_MS,
                                 .high_bytes = PUMP_HIGH_BYTES,
                                 .tcp_user_timeout_ms = PEER_TIMEOUT_MS};
    k->tls = stream_connect_tcp(t->loop, k->host, k->port, &opt, &tls_ops, k);
}

static void link_free_if_done(struct link *k)
{
    struct transport *t = k->t;
    if (k->tls != NULL || k->local != NULL)
        return;
    assert(k->req == NULL);
    timer_stop(&k->hello_timer);
    list_remove(&k->link);
    hello_forget(&k->hello);
    frames_done(&k->frames);
    free(k->advertised);
    free(k);
    if (t->closing && list_empty(&t->links))
        defer_call(&t->finish_close);
}

/* Answers libraft's connect request, if it still waits. */
static void link_answer(struct link *k, struct uv_stream_s *stream, int status)
{
    struct raft_uv_connect *req = k->req;
    if (req == NULL)
        return;
    k->req = NULL;
    req->cb(req, stream, status);
}

static void link_close(struct link *k)
{
    if (k->state == LINK_CLOSING)
        return;
    if (k->state == LINK_GREETING)
        k->t->unproven--;
    if (k->state == LINK_REFUSED)
        k->t->n_refused--;
    k->state = LINK_CLOSING;
    timer_stop(&k->hello_timer);
    if (k->tls != NULL)
        stream_close(k->tls);
    if (k->local != NULL)
        stream_close(k->local);
}

static void on_hello_timeout(struct timer *timer)
{
    struct link *k = CONTAINER_OF(timer, struct link, hello_timer);
    if (k->state != LINK_REFUSED)
        log_debug("raft: %s says no hello within %d ms -> closed",
                  k->tls != NULL ? stream_peer_address(k->tls) : "peer", HELLO_TIMEOUT_MS);
    link_close(k);
}

static struct link *link_new(struct transport *t, enum link_state state)
{
    struct link *k = xcalloc(1, sizeof(*k));
    k->t = t;
    k->state = state;
    timer_init(&k->hello_timer, t->loop, on_hello_timeout);
    list_add_tail(&t->links, &k->link);
    return k;
}

/* `asked`: the hello that this one answers, welcoming it; NULL if it answers none. */
static void send_hello(struct link *k, const char *refusal, const RaftHello *asked)
{
    struct transport *t = k->t;
    RaftHello h = RAFT_HELLO__INIT;
    h.protocol = HELLO_PROTOCOL;
    h.cluster_id = (ProtobufCBinaryData){ID_BYTES, t->cluster_id.b};
    h.epoch = t->epoch;
    h.from_raft_id = t->raft_id;
    h.to_raft_id = k->peer;
    h.refusal = (char *)(refusal != NULL ? refusal : "");
    h.feature_level = STORE_FEATURE_LEVEL;
    if (k->dialled && t->ops->keys_ask != NULL)
        t->ops->keys_ask(t->arg, &h);
    if (asked != NULL && t->ops->keys_give != NULL)
        t->ops->keys_give(t->arg, k->peer, asked, &h);
    if (refusal == NULL && t->ops->fill_hello != NULL)
        t->ops->fill_hello(t->arg, &h);
    size_t n;
    uint8_t *p = hello_write(&h, &n);
    hello_free_keys(&h);
    stream_write_take(k->tls, p, n);
}

/* As hello_read(), of what had come before and `p`. */
static int take_hello(struct link *k, const uint8_t *p, size_t n, RaftHello **ret)
{
    size_t had = k->hello.len, len;
    buf_add(&k->hello, p, n);
    int rv = hello_read(&k->hello, ret, &len);
    if (rv == 1 && n > len - had) /* what follows is libraft's */
        stream_unread(k->tls, p + (len - had), n - (len - had));
    return rv;
}

static int check_hello(const struct link *k, const RaftHello *h, struct err *e)
{
    const struct transport *t = k->t;
    int rv = hello_check_cluster(h, t->cluster_id, t->epoch, e);
    if (rv < 0)
        return rv;
    if (h->to_raft_id != t->raft_id || (k->dialled && h->from_raft_id != k->peer))
        return err_set(e, ERR_DENIED, "meant for server %016llx, this is %016llx",
                       (unsigned long long)h->to_raft_id, (unsigned long long)t->raft_id);
    if (k->dialled) { /* who is accepted was asked before its hello */
        struct id node;
        rv = t->ops->identify(t->arg, stream_peer_certificate(k->tls), &node, e);
        if (rv < 0)
            return rv;
    }
    rv = t->ops->check_peer(t->arg, h->from_raft_id, stream_peer_certificate(k->tls), e);
    return rv < 0 ? rv : t->ops->check_level(t->arg, h->from_raft_id, h->feature_level, e);
}

/* Makes the socketpair and gives libraft its end. */
static struct uv_stream_s *open_pump(struct link *k)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) < 0) {
        log_warn("raft: socketpair: %m -> connection with %016llx dropped",
                 (unsigned long long)k->peer);
        return NULL;
    }
    /* Room for a large entry, which would otherwise take several turns. The kernel may give less.
     */
    for (int i = 0; i < 2; i++)
        (void)setsockopt(fds[i], SOL_SOCKET, SO_SNDBUF, &(int){PUMP_HIGH_BYTES / 2}, sizeof(int));
    uv_pipe_t *pipe = raft_malloc(sizeof(*pipe)); /* libraft frees it with raft_free() */
    assert(pipe != NULL);
    uv_pipe_init(loop_uv(k->t->loop), pipe, 0);
    int rv = uv_pipe_open(pipe, fds[0]);
    assert(rv == 0); /* a fresh socket opens */
    struct stream_options opt = {.high_bytes = PUMP_HIGH_BYTES};
    k->local = stream_from_fd(k->t->loop, fds[1], &opt, &local_ops, k);
    k->state = LINK_PUMPING;
    timer_stop(&k->hello_timer);
    hello_forget(&k->hello);
    return (struct uv_stream_s *)pipe;
}

/* A peer tries again four times a second: only a new reason is worth a line. */
static bool is_news(struct map *seen, uint64_t peer, const char *reason)
{
    if (seen->len >= REASONS_MAX && map_get(seen, &peer, sizeof(peer)) == NULL)
        return false;
    CLEANUP(freep) char *old = map_set(seen, &peer, sizeof(peer), xstrdup(reason));
    return old == NULL || strcmp(old, reason) != 0;
}

static void note_refusal(struct transport *t, uint64_t peer, const char *reason)
{
    if (is_news(&t->refusals, peer, reason))
        log_warn("raft: no connection to server %016llx: %s", (unsigned long long)peer, reason);
    if (t->ops->refused != NULL)
        t->ops->refused(t->arg, peer, reason);
}

/* The peer's answer to our hello: libraft gets its stream, or hears that there is none. */
static void on_answer(struct link *k, const RaftHello *h)
{
    struct err e = {0};
    if (h->refusal[0] != '\0') {
        note_refusal(k->t, k->peer, h->refusal);
        link_close(k);
        return;
    }
    if (check_hello(k, h, &e) < 0) {
        note_refusal(k->t, k->peer, e.msg);
        link_close(k);
        return;
    }
    if (k->t->ops->on_hello != NULL)
        k->t->ops->on_hello(k->t->arg, k->peer, h);
    if (k->t->ops->keys_take != NULL)
        k->t->ops->keys_take(k->t->arg, k->peer, h);
    free(map_del(&k->t->refusals, &k->peer, sizeof(k->peer)));
    struct uv_stream_s *stream = open_pump(k);
    if (stream != NULL)
        link_answer(k, stream, 0);
    else
        link_close(k);
}

/* Says why, sends nothing more, and goes: at the latest when its hello would have had to be here.
 */
static void refuse(struct link *k, const char *why)
{
    struct transport *t = k->t;
    if (k->state == LINK_GREETING)
        t->unproven--;
    t->n_refused++;
    k->state = LINK_REFUSED;
    send_hello(k, why, NULL);
    stream_finish(k->tls);
    timer_start(&k->hello_timer, HELLO_TIMEOUT_MS);
}

/* A clone of a manager announces its own address, and would receive what is meant for the original.
 * A manager that has moved is silent at its old address. */
static int check_single(const struct link *k, const RaftHello *h, struct err *e)
{
    LIST_FOR_EACH(other, &k->t->links, struct link, link)
        if (other->state == LINK_PUMPING && other->peer == k->peer && other->advertised != NULL &&
            strcmp(other->advertised, h->advertise_addr) != 0 &&
            loop_now_ms(k->t->loop) - other->heard_ms < PEER_ACTIVE_MS)
            return err_set(e, ERR_EXISTS, "this server is still connected from another address");
    return 0;
}

/* The hello of one who may speak raft: welcome it and give libraft a stream to read, or say why
 * not. */
static void on_greeting(struct link *k, const RaftHello *h)
{
    struct transport *t = k->t;
    struct err e = {0};
    k->peer = h->from_raft_id;
    if (check_hello(k, h, &e) < 0 || check_single(k, h, &e) < 0 || t->accept_cb == NULL) {
        if (is_news(&t->refused, k->peer, e.msg))
            throttle_log(&t->refused_lines, loop_now_ms(t->loop), LOG_INFO,
                         "raft: %s as server %016llx: %s -> refused", stream_peer_address(k->tls),
                         (unsigned long long)k->peer, e.msg);
        refuse(k, e.code != 0 ? e.msg : "not ready yet");
        return;
    }
    if (t->ops->on_hello != NULL)
        t->ops->on_hello(t->arg, k->peer, h);
    send_hello(k, NULL, h);
    struct uv_stream_s *stream = open_pump(k);
    if (stream == NULL) {
        link_close(k);
        return;
    }
    t->unproven--;
    char address[32];
    member_address(k->peer, address);
    k->reader = stream;
    k->advertised = xstrdup(h->advertise_addr);
    t->accept_cb(&t->raft, k->peer, address, stream);
    if (uv_is_closing((uv_handle_t *)stream))
        link_close(k);
}

static void on_tls_open(struct stream *s, void *arg)
{
    (void)s;
    struct link *k = arg;
    (void)set_peer_refuses(k->t, k->peer, false);
    send_hello(k, NULL, NULL); /* we have dialled: an accepted stream is open already */
}

/* Calls libraft as libuv would after a read. Through the socketpair, each message would take four
 * system calls and a turn of the loop. libraft closes its end only inside these callbacks, after
 * we have closed ours, or together with the transport. */
static void pass_to_libraft(void *arg, const uint8_t *p, size_t n)
{
    struct link *k = arg;
    while (n > 0 && k->state == LINK_PUMPING) {
        uv_buf_t room = {0};
        k->reader->alloc_cb((uv_handle_t *)k->reader, n, &room);
        size_t taken = room.len < n ? room.len : n;
        if (taken > 0)
            memcpy(room.base, p, taken);
        k->reader->read_cb(k->reader, taken > 0 ? (ssize_t)taken : UV_ENOBUFS, &room);
        if (uv_is_closing((uv_handle_t *)k->reader))
            link_close(k);
        p += taken;
        n -= taken;
    }
}

static void on_tls_data(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    struct link *k = arg;
    struct err e = {0};
    if (k->state == LINK_PUMPING) {
        if (k->dialled)
            return; /* libraft never reads what it dialled: anything but TLS's own is dropped */
        k->heard_ms = loop_now_ms(k->t->loop);
        if (frames_feed(&k->frames, p, n, pass_to_libraft, k, &e) < 0) {
            if (is_news(&k->t->refused, k->peer, e.msg))
                log_warn("raft: server %016llx at %s: %s -> closed", (unsigned long long)k->peer,
                         stream_peer_address(s), e.msg);
            link_close(k);
        }
        return;
    }
    if (k->state == LINK_CLOSING)
        return;
    RaftHello *h = NULL;
    int rv = take_hello(k, p, n, &h);
    if (rv == 0)
        return;
    if (rv < 0) {
        throttle_log(&k->t->dropped, loop_now_ms(k->t->loop), LOG_INFO,
                     "raft: %s sent no hello (%s) -> closed", stream_peer_address(s), err_name(rv));
        link_close(k);
        return;
    }
    if (k->state == LINK_DIALLING)
        on_answer(k, h);
    else
        on_greeting(k, h);
    message_wipe_free(h); /* data keys */
}

static void on_tls_drain(struct stream *s, void *arg)
{
    (void)s;
    struct link *k = arg;
    if (k->local != NULL)
        stream_resume_read(k->local);
}

static void on_tls_eof(struct stream *s, void *arg)
{
    (void)s;
    struct link *k = arg;
    k->broken = true;
    link_close(k); /* no half-close games: either side's end ends both */
}

/* The kernel closes a dead process's connection with a FIN, as nothing unread waits in one that it
 * had dialled. A firewall that rejects packets sends a reset, which is no evidence. */
static void note_end(const struct link *k, int rv, const struct err *e)
{
    if (rv == ERR_EOF && e->reason != REASON_CONNECTION_RESET)
        k->t->closed_by = k->peer;
    else if (k->t->closed_by == k->peer)
        k->t->closed_by = 0;
}

static void on_tls_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    (void)s;
    struct link *k = arg;
    if (rv != ERR_CANCELED && rv != ERR_EOF)
        log_debug("raft: connection with %016llx: %s", (unsigned long long)k->peer, e->msg);
    k->tls = NULL;
    /* A dying process may close its listener last, which resets what has connected meanwhile. By
     * libraft's next attempt a new process would listen, and we would never see a refusal. */
    if (k->state == LINK_DIALLING && !k->is_second_try && k->hello.len == 0 &&
        (rv == ERR_EOF || (rv == ERR_UNAVAILABLE && e->reason == REASON_CONNECTION_RESET))) {
        k->is_second_try = true;
        link_dial(k);
        return;
    }
    if (k->reader != NULL)
        note_end(k, rv, e);
    k->broken |= k->state != LINK_CLOSING;
    link_close(k);
    if (k->peer_refuses || (rv == ERR_UNAVAILABLE && e->reason == REASON_CONNECTION_REFUSED))
        check_gone(k->t, k->peer);
    link_answer(k, NULL, k->t->closing ? RAFT_CANCELED : RAFT_NOCONNECTION);
    link_free_if_done(k);
}

static const struct stream_ops tls_ops = {
    .on_open = on_tls_open,
    .on_data = on_tls_data,
    .on_eof = on_tls_eof,
    .on_drain = on_tls_drain,
    .on_closed = on_tls_closed,
};

static void on_local_data(struct stream *s, void *arg, const uint8_t *p, size_t n)
{
    struct link *k = arg;
    if (k->tls != NULL && !stream_write(k->tls, p, n))
        stream_pause_read(s);
}

static void on_local_eof(struct stream *s, void *arg)
{
    (void)s;
    link_close(arg);
}

static void on_local_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    (void)s;
    (void)rv; /* libraft closed its end, or we did */
    (void)e;
    struct link *k = arg;
    k->local = NULL;
    link_close(k);
    if (k->broken && k->dialled && !k->t->closing && k->t->ops->broken != NULL)
        k->t->ops->broken(k->t->arg, k->peer); /* what libraft writes now fails */
    link_free_if_done(k);
}

static const struct stream_ops local_ops = {
    .on_data = on_local_data,
    .on_eof = on_local_eof,
    .on_closed = on_local_closed,
};

static int impl_init(struct raft_uv_transport *r, raft_id id, const char *address)
{
    (void)address; /* logical */
    struct transport *t = r->impl;
    t->raft_id = id;
    return 0;
}

static int impl_listen(struct raft_uv_transport *r, raft_uv_accept_cb cb)
{
    struct transport *t = r->impl;
    t->accept_cb = cb;
    return 0;
}

static int impl_connect(struct raft_uv_transport *r, struct raft_uv_connect *req, raft_id id,
                        const char *address, raft_uv_connect_cb cb)
{
    (void)address;
    struct transport *t = r->impl;
    char host[256];
    uint16_t port;
    req->cb = cb;
    if (t->closing || !t->ops->resolve(t->arg, id, host, &port))
        return RAFT_NOCONNECTION; /* libraft tries again after its retry delay */
    struct link *k = link_new(t, LINK_DIALLING);
    k->dialled = true;
    k->peer = id;
    k->req = req;
    memcpy(k->host, host, sizeof(k->host));
    k->port = port;
    link_dial(k);
    timer_start(&k->hello_timer, HELLO_TIMEOUT_MS);
    return 0;
}

static void on_finish_close(struct defer *d)
{
    struct transport *t = CONTAINER_OF(d, struct transport, finish_close);
    if (t->close_cb != NULL) {
        raft_uv_transport_close_cb cb = t->close_cb;
        t->close_cb = NULL;
        cb(&t->raft);
    }
}

static void impl_close(struct raft_uv_transport *r, raft_uv_transport_close_cb cb)
{
    struct transport *t = r->impl;
    t->closing = true;
    t->close_cb = cb;
    t->accept_cb = NULL;
    LIST_FOR_EACH(k, &t->links, struct link, link)
        link_close(k);
    if (list_empty(&t->links))
        defer_call(&t->finish_close);
}

struct transport *transport_new(struct loop *loop, struct id cluster_id, uint64_t epoch,
                                const struct transport_ops *ops, void *arg)
{
    struct transport *t = xcalloc(1, sizeof(*t));
    t->loop = loop;
    t->cluster_id = cluster_id;
    t->epoch = epoch;
    t->ops = ops;
    t->arg = arg;
    list_init(&t->links);
    map_init(&t->refusals, 0);
    map_init(&t->refused, 0);
    defer_init(&t->finish_close, loop, on_finish_close);
    t->raft.impl = t;
    t->raft.init = impl_init;
    t->raft.listen = impl_listen;
    t->raft.connect = impl_connect;
    t->raft.close = impl_close;
    return t;
}

struct raft_uv_transport *transport_for_raft(struct transport *t)
{
    return &t->raft;
}

static size_t unproven_of(const struct transport *t, struct id node)
{
    size_t n = 0;
    LIST_FOR_EACH(k, &t->links, struct link, link)
        n += k->state == LINK_GREETING && id_equal(k->node, node);
    return n;
}

static void drop(struct transport *t, struct stream *stream, const char *why)
{
    throttle_log(&t->dropped, loop_now_ms(t->loop), LOG_INFO, "raft: %s: %s -> closed",
                 stream_peer_address(stream), why);
    stream_set_ops(stream, &deaf_ops, NULL);
    stream_close(stream);
}

void transport_accept(struct transport *t, struct stream *stream)
{
    struct err e = {0};
    struct id node = {0};
    X509 *certificate = stream_peer_certificate(stream);
    if (t->closing || certificate == NULL) {
        drop(t, stream, t->closing ? "shutting down" : "presents no certificate");
        return;
    }
    bool may_speak = t->ops->identify(t->arg, certificate, &node, &e) == 0;
    if (may_speak &&
        (t->unproven >= UNPROVEN_LINKS_MAX || unproven_of(t, node) >= UNPROVEN_OF_ONE)) {
        drop(t, stream, "too many connections without a hello");
        return;
    }
    if (!may_speak && t->n_refused >= REFUSED_LINKS_MAX) {
        drop(t, stream, e.msg);
        return;
    }
    struct link *k = link_new(t, LINK_GREETING);
    t->unproven++;
    k->node = node;
    k->tls = stream;
    stream_set_ops(stream, &tls_ops, k);
    if (!may_speak) {
        throttle_log(&t->refused_lines, loop_now_ms(t->loop), LOG_INFO, "raft: %s: %s -> refused",
                     stream_peer_address(stream), e.msg);
        refuse(k, e.msg);
        return;
    }
    timer_start(&k->hello_timer, HELLO_TIMEOUT_MS);
    stream_resume_read(stream);
}

void transport_check_again(struct transport *t)
{
    LIST_FOR_EACH(k, &t->links, struct link, link) {
        struct err e = {0};
        if (k->state != LINK_PUMPING || k->tls == NULL ||
            t->ops->check_peer(t->arg, k->peer, stream_peer_certificate(k->tls), &e) == 0)
            continue;
        log_info("raft: server %016llx: %s -> closed", (unsigned long long)k->peer, e.msg);
        k->broken = true;
        link_close(k);
    }
}

void transport_hang_up(struct transport *t, uint64_t raft_id)
{
    LIST_FOR_EACH(k, &t->links, struct link, link) {
        if (!k->dialled || (raft_id != 0 && k->peer != raft_id))
            continue;
        k->broken = true;
        link_close(k);
    }
}

unsigned transport_round_trip_ms(const struct transport *t)
{
    unsigned longest_us = 0;
    LIST_FOR_EACH(k, &t->links, struct link, link) {
        if (!k->dialled || k->state != LINK_PUMPING)
            continue;
        struct tcp_info info;
        CLEANUP(closep) int fd = stream_dup_fd(k->tls);
        if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)}) < 0 ||
            info.tcpi_last_data_sent > PEER_TIMEOUT_MS)
            continue;
        if (info.tcpi_rtt + info.tcpi_rttvar > longest_us)
            longest_us = info.tcpi_rtt + info.tcpi_rttvar;
    }
    return longest_us / 1000;
}

void transport_free(struct transport *t)
{
    if (t == NULL)
        return;
    assert(list_empty(&t->links));
    defer_cancel(&t->finish_close);
    map_done(&t->refusals, free);
    map_done(&t->refused, free);
    free(t);
}
