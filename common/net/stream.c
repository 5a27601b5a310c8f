/* stream.c - a connected stream: its states, its handshake, and its end. See stream.h. */
#include "common/net/stream.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netdb.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/net/stream_internal.h"
#include "common/net/stream_io.h"
#include "common/reason.h"
#include "common/tls/tls.h"
#include "common/work.h"

static const struct stream_ops no_ops;

static void bury(struct stream *s);
static void on_deadline(struct timer *t);
static void on_kick(struct defer *d);

struct stream *stream_alloc(struct loop *l, const struct stream_options *opt,
                            const struct stream_ops *ops, void *arg)
{
    struct stream *s = xcalloc(1, sizeof(*s));
    assert(loop_uv(l) != NULL);
    s->loop = l;
    s->ops = ops != NULL ? ops : &no_ops;
    s->arg = arg;
    if (opt != NULL)
        s->opt = *opt;
    if (s->opt.tls != NULL)
        tls_ctx_ref(s->opt.tls);
    if (s->opt.server_name != NULL)
        s->opt.server_name = xstrdup(s->opt.server_name);
    if (s->opt.connect_timeout_ms == 0)
        s->opt.connect_timeout_ms = STREAM_CONNECT_TIMEOUT_MS_DEFAULT;
    if (s->opt.handshake_timeout_ms == 0)
        s->opt.handshake_timeout_ms = STREAM_HANDSHAKE_TIMEOUT_MS_DEFAULT;
    if (s->opt.high_bytes == 0)
        s->opt.high_bytes = STREAM_HIGH_BYTES_DEFAULT;
    if (s->opt.linger_ms == 0)
        s->opt.linger_ms = STREAM_LINGER_MS;
    timer_init(&s->deadline, l, on_deadline);
    defer_init(&s->kick, l, on_kick);
    list_init(&s->out);
    return s;
}

void stream_set_ops(struct stream *s, const struct stream_ops *ops, void *arg)
{
    s->ops = ops != NULL ? ops : &no_ops;
    s->arg = arg;
}

size_t stream_queued_bytes(const struct stream *s)
{
    return s->queued + s->early.len;
}

bool stream_is_full(const struct stream *s)
{
    return stream_queued_bytes(s) >= s->opt.high_bytes;
}

void stream_pause_read(struct stream *s)
{
    s->paused = true;
    stream_update_reading(s);
}

void stream_resume_read(struct stream *s)
{
    if (!s->paused)
        return;
    s->paused = false;
    defer_call(&s->kick); /* something may wait inside TLS, or in `in` */
}

static void on_unparked(struct budget_reader *r)
{
    stream_update_reading(CONTAINER_OF(r, struct stream, reader));
}

void stream_set_read_budget(struct stream *s, struct read_budget *b)
{
    read_budget_join(b, &s->reader, on_unparked);
}

void stream_unread(struct stream *s, const void *p, size_t n)
{
    if (n == 0)
        return;
    struct buf all = {0};
    buf_add(&all, p, n);
    buf_add(&all, s->in.data, s->in.len);
    buf_wipe(&s->in);
    s->in = all;
    defer_call(&s->kick);
}

void stream_shutdown_write(struct stream *s)
{
    if (s->shut_wanted || s->state >= STREAM_LINGERING)
        return;
    s->shut_wanted = true;
    defer_call(&s->kick);
}

/* From here on stream_advance() tells the owner nothing but the end: it speaks in OPEN only. */
void stream_finish(struct stream *s)
{
    buf_wipe(&s->in);
    if (s->state < STREAM_OPEN)
        stream_begin_close(s, ERR_CANCELED, REASON_NONE, "closed before it was open");
    else
        stream_begin_linger(s, ERR_CANCELED, REASON_NONE, "closed");
}

void stream_close(struct stream *s)
{
    stream_begin_close(s, ERR_CANCELED, REASON_NONE, "closed");
}

const char *stream_peer_address(const struct stream *s)
{
    return s->peer;
}

bool stream_peer_has_all(const struct stream *s)
{
    uv_os_fd_t fd;
    int waiting = 0;
    return s->queued == 0 && s->handle_live && uv_fileno(&s->uv.handle, &fd) == 0 &&
           ioctl(fd, SIOCOUTQ, &waiting) == 0 && waiting == 0;
}

bool stream_has_progressed(struct stream *s)
{
    uv_os_fd_t fd;
    int in_kernel = 0;
    size_t before = s->last_backlog;
    if (s->handle_live && uv_fileno(&s->uv.handle, &fd) == 0)
        (void)ioctl(fd, SIOCOUTQ, &in_kernel); /* a pipe does not tell */
    s->last_backlog = s->queued + s->uv.stream.write_queue_size + (size_t)in_kernel;
    return s->last_backlog != before;
}

int stream_dup_fd(const struct stream *s)
{
    uv_os_fd_t fd;
    return s->handle_live && uv_fileno(&s->uv.handle, &fd) == 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 0)
                                                                : -1;
}

bool stream_peer_has_closed(const struct stream *s)
{
    struct pollfd p = {.fd = -1};
    return s->handle_live && uv_fileno(&s->uv.handle, &p.fd) == 0 && poll(&p, 1, 0) > 0 &&
           (p.revents & POLLHUP) != 0;
}

int stream_peer_cred(const struct stream *s, struct ucred *ret, struct err *e)
{
    uv_os_fd_t fd;
    struct sockaddr_storage local;
    socklen_t len = sizeof(local);
    if (!s->handle_live || uv_fileno(&s->uv.handle, &fd) != 0)
        return err_set(e, ERR_INVALID, "%s is not connected", s->peer);
    if (getsockname(fd, (struct sockaddr *)&local, &len) < 0 || local.ss_family != AF_UNIX)
        return err_set(e, ERR_INVALID, "%s is not a unix socket", s->peer);
    len = sizeof(*ret);
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, ret, &len) < 0)
        return err_errno(e, errno, "credentials of %s", s->peer);
    return 0;
}

X509 *stream_peer_certificate(const struct stream *s)
{
    return s->tls != NULL ? tls_session_peer(s->tls) : NULL;
}

const char *stream_alpn(const struct stream *s)
{
    return s->tls != NULL ? tls_session_alpn(s->tls) : "";
}

void stream_set_tag(struct stream *s, void *tag, void (*gone)(void *tag))
{
    s->tag = tag;
    s->tag_gone = gone;
}

void *stream_tag(const struct stream *s)
{
    return s->tag;
}

struct loop *stream_loop(const struct stream *s)
{
    return s->loop;
}

/* ---- States ---- */

void stream_connected(struct stream *s)
{
    timer_stop(&s->deadline);
    defer_call(&s->kick);
    if (s->opt.tls == NULL) {
        s->state = STREAM_OPEN;
        return;
    }
    struct err e = {0};
    if (tls_session_new(&s->tls, s->opt.tls, s->opt.server_name, &e) < 0) {
        stream_begin_close(s, e.code, e.reason, e.msg);
        return;
    }
    s->state = STREAM_HANDSHAKING;
    timer_start(&s->deadline, s->opt.handshake_timeout_ms);
}

/* A step of a server's handshake: signing, and checking the peer's chain, take the better part of a
 * millisecond, and after a failover all agents come at once. The session is the worker's until
 * on_shaken(); meanwhile nothing is read from the peer. */
struct handshake {
    struct stream *stream;
    struct tls_session *tls;
    int rv;
    struct err e;
};

static void on_shake(void *arg)
{
    struct handshake *h = arg;
    h->rv = tls_session_handshake(h->tls, &h->e);
}

static void handshake_took_a_step(struct stream *s, int rv, const struct err *e)
{
    stream_flush_tls(s);
    if (rv < 0) {
        stream_begin_linger(s, rv, e->reason, e->msg); /* the alert should reach the peer */
    } else if (rv == TLS_DONE) {
        timer_stop(&s->deadline);
        s->state = STREAM_OPEN;
    }
}

static void on_shaken(void *arg)
{
    struct handshake *h = arg;
    struct stream *s = h->stream;
    s->shaking = NULL;
    if (s->state == STREAM_HANDSHAKING) /* else it was closed meanwhile */
        handshake_took_a_step(s, h->rv, &h->e);
    free(h);
    stream_advance(s);
}

static void handshake(struct stream *s)
{
    if (!tls_ctx_leaves_loop(s->opt.tls)) {
        struct err e = {0};
        int rv = tls_session_handshake(s->tls, &e);
        handshake_took_a_step(s, rv, &e);
        return;
    }
    if (!tls_session_was_fed(s->tls))
        return; /* a server's every step needs the peer's word */
    s->shaking = xcalloc(1, sizeof(*s->shaking));
    s->shaking->stream = s;
    s->shaking->tls = s->tls;
    work_start(s->loop, WORK_SHORT, on_shake, on_shaken, s->shaking);
}

void stream_advance(struct stream *s)
{
    if (s->state == STREAM_CLOSING) {
        if (!s->handle_live && !s->resolving && s->shaking == NULL)
            bury(s);
        return;
    }
    if (s->state < STREAM_HANDSHAKING)
        return; /* the connection's callbacks bring us on */
    if (s->state == STREAM_HANDSHAKING && s->shaking == NULL)
        handshake(s);
    if (s->shaking != NULL) {
        stream_update_reading(s);
        return; /* on_shaken() goes on */
    }
    if (s->state == STREAM_OPEN && !s->open_told) {
        s->open_told = true;
        stream_flush_early(s);
        if (s->ops->on_open != NULL)
            s->ops->on_open(s, s->arg);
    }
    stream_deliver(s);
    stream_update_writing(s);
    if (s->state == STREAM_OPEN && s->full_told &&
        stream_queued_bytes(s) <= s->opt.high_bytes / 4) {
        s->full_told = false;
        if (s->ops->on_drain != NULL)
            s->ops->on_drain(s, s->arg);
    }
    if (s->state == STREAM_OPEN && s->eof_told && s->shut_done)
        stream_begin_close(s, ERR_EOF, REASON_NONE, "both sides have closed the connection");
    else if (s->state == STREAM_LINGERING && s->eof && s->shut_done)
        stream_begin_close(s, s->rv, REASON_NONE, NULL);
    stream_update_reading(s);
}

static void on_kick(struct defer *d)
{
    stream_advance(CONTAINER_OF(d, struct stream, kick));
}

static void on_deadline(struct timer *t)
{
    struct stream *s = CONTAINER_OF(t, struct stream, deadline);
    CLEANUP(freep) char *why = NULL;
    switch (s->state) {
    case STREAM_RESOLVING:
    case STREAM_CONNECTING:
        why = xasprintf("connect to %s: no answer within %u ms%s%s", s->peer,
                        s->opt.connect_timeout_ms, s->connect_why != NULL ? "; before that: " : "",
                        s->connect_why != NULL ? s->connect_why : "");
        stream_begin_close(s, ERR_TIMEOUT, REASON_NONE, why);
        return;
    case STREAM_HANDSHAKING:
        why = xasprintf("TLS handshake with %s: not completed within %u ms", s->peer,
                        s->opt.handshake_timeout_ms);
        stream_begin_close(s, ERR_TIMEOUT, REASON_NONE, why);
        return;
    case STREAM_LINGERING:
        if (s->queued > 0 && stream_has_progressed(s)) /* one large write can take minutes */
            timer_start(t, STREAM_FLUSH_STALL_MS);
        else
            stream_begin_close(s, s->rv, REASON_NONE, NULL);
        return;
    case STREAM_OPEN:
    case STREAM_CLOSING:
        break;
    }
    assert(!"a deadline in a state that has none");
}

/* ---- The end ---- */

static void remember(struct stream *s, int rv, int reason, const char *why)
{
    assert(rv < 0);
    s->rv = rv;
    if (why == NULL)
        return;
    free(s->why);
    s->why = xstrdup(why);
    s->reason = reason;
}

void stream_begin_linger(struct stream *s, int rv, int reason, const char *why)
{
    if (s->state >= STREAM_LINGERING)
        return;
    remember(s, rv, reason, why);
    stream_flush_early(s);
    s->state = STREAM_LINGERING;
    s->shut_wanted = true;
    timer_start(&s->deadline,
                s->shut_done && s->queued == 0 ? s->opt.linger_ms : STREAM_FLUSH_STALL_MS);
    defer_call(&s->kick);
}

static void on_handle_closed(uv_handle_t *h)
{
    struct stream *s = h->data;
    s->handle_live = false;
    defer_call(&s->kick);
}

void stream_begin_close(struct stream *s, int rv, int reason, const char *why)
{
    if (s->state == STREAM_CLOSING)
        return;
    remember(s, rv, reason, why);
    s->state = STREAM_CLOSING;
    timer_stop(&s->deadline);
    if (s->resolving)
        (void)uv_cancel((uv_req_t *)&s->resolve); /* too late: its callback comes all the same */
    if (s->handle_live && !uv_is_closing(&s->uv.handle))
        uv_close(&s->uv.handle, on_handle_closed);
    defer_call(&s->kick);
}

int stream_reason_of(int uv_error)
{
    return uv_error == UV_ECONNREFUSED ? REASON_CONNECTION_REFUSED
           : uv_error == UV_ECONNRESET ? REASON_CONNECTION_RESET
                                       : REASON_NONE;
}

void stream_fail_uv(struct stream *s, int uv_error, const char *what)
{
    CLEANUP(freep) char *why = xasprintf("%s %s: %s", what, s->peer, uv_strerror(uv_error));
    int code = uv_error == UV_ETIMEDOUT                            ? ERR_TIMEOUT
               : uv_error == UV_EACCES || uv_error == UV_EPERM     ? ERR_DENIED
               : uv_error == UV_EPIPE || uv_error == UV_ECONNRESET ? ERR_EOF
               : s->state <= STREAM_CONNECTING                     ? ERR_UNAVAILABLE
                                                                   : ERR_IO;
    stream_begin_close(s, code, stream_reason_of(uv_error), why);
}

/* The last callback, then nothing is left. */
static void bury(struct stream *s)
{
    struct err e = {0};
    (void)err_because(&e, s->rv, s->reason, "%s", s->why);
    read_budget_leave(&s->reader);
    if (s->ops->on_closed != NULL)
        s->ops->on_closed(s, s->arg, s->rv, &e);
    if (s->tag_gone != NULL)
        s->tag_gone(s->tag);
    void (*on_freed)(void *) = s->on_freed;
    void *on_freed_arg = s->on_freed_arg;
    defer_cancel(&s->kick);
    stream_drop_output(s);
    buf_wipe(&s->in);
    buf_wipe(&s->early);
    tls_session_free(s->tls);
    tls_ctx_unref(s->opt.tls);
    free((char *)s->opt.server_name);
    uv_freeaddrinfo(s->addresses);
    free(s->connect_why);
    free(s->peer);
    free(s->why);
    free(s);
    if (on_freed != NULL)
        on_freed(on_freed_arg);
}
