/* listener.c - see listener.h. While its streams shake hands the listener is their owner, like any
 * other owner of a stream; those that open it hands out. */
#include "common/net/listener.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <uv.h>

#include "common/ip.h"
#include "common/list.h"
#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/net/stream_internal.h"
#include "common/net/throttle.h"
#include "common/net/turnstile.h"
#include "common/tls/tls.h"

#define BACKLOG     4096 /* the kernel's default limit; a dropped SYN costs its peer a second */
#define MAX_CLOSING 64   /* at once, of those whom the line had no room for */

struct listener {
    struct loop *loop;
    struct listener_options opt;
    listener_accept_cb on_accept;
    void *arg;
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    } uv;
    bool is_tcp, is_paused;
    char *address;
    uint16_t port;
    char *path; /* of the socket file that we made, and what it was then */
    dev_t path_dev;
    ino_t path_ino;

    struct list greeting; /* struct arrival: accepted, not yet handed out */
    size_t n_greeting;
    struct turnstile turnstile;                 /* of those under TLS: who may shake hands */
    uint64_t patience_ms;                       /* how long one may wait for that */
    struct throttle failed, impatient, refused; /* lines that strangers cause */
    size_t n_streams;                           /* alive, greeting included */
    bool waiting; /* libuv holds a connection that we had no room for */
    unsigned turn_accepts;
    struct defer next_turn;

    bool closing, handle_closed;
    size_t refs; /* streams whose end must be counted */
    void (*closed)(void *arg);
    void *closed_arg;
};

/* A stream from its acceptance until it is handed out. */
struct arrival {
    struct list link;
    struct listener *ln;
    struct stream *stream;
    struct turnstile_place place;
    struct timer patience; /* in the line */
};

static void accept_some(struct listener *ln);
static void admit(struct listener *ln);

static int steal_fd(int *fd)
{
    int taken = *fd;
    *fd = -1;
    return taken;
}

static void arrival_done(struct arrival *a)
{
    struct listener *ln = a->ln;
    timer_stop(&a->patience);
    turnstile_leave(&ln->turnstile, &a->place);
    list_remove(&a->link);
    free(a);
    ln->n_greeting--;
    admit(ln);
}

static void on_arrival_open(struct stream *s, void *arg)
{
    struct arrival *a = arg;
    struct listener *ln = a->ln;
    arrival_done(a);
    stream_set_ops(s, NULL, NULL);
    ln->on_accept(ln, ln->arg, s);
    accept_some(ln);
}

static void on_arrival_closed(struct stream *s, void *arg, int rv, const struct err *e)
{
    struct arrival *a = arg;
    struct listener *ln = a->ln;
    if (rv != ERR_CANCELED && rv != ERR_EOF) /* other nodes probe the port every minute */
        throttle_log(&ln->failed, loop_now_ms(ln->loop), LOG_INFO, "listener %s: %s: %s -> closed",
                     ln->address, stream_peer_address(s), e->msg);
    arrival_done(a);
}

static const struct stream_ops arrival_ops = {.on_open = on_arrival_open,
                                              .on_closed = on_arrival_closed};

static void maybe_free(struct listener *ln)
{
    if (!ln->handle_closed || ln->n_greeting > 0)
        return;
    if (ln->closing) {
        ln->closing = false;
        if (ln->closed != NULL)
            ln->closed(ln->closed_arg);
    }
    if (ln->refs > 0)
        return; /* streams live on and will be counted off: see on_stream_freed() */
    turnstile_done(&ln->turnstile);
    tls_ctx_unref(ln->opt.stream.tls);
    free((char *)ln->opt.stream.server_name);
    free(ln->address);
    free(ln->path);
    free(ln);
}

static void on_stream_freed(void *arg)
{
    struct listener *ln = arg;
    ln->n_streams--;
    ln->refs--;
    if (!ln->handle_closed)
        accept_some(ln);
    maybe_free(ln);
}

/* ---- Who may shake hands ---- */

static void on_out_of_patience(struct timer *t)
{
    struct arrival *a = CONTAINER_OF(t, struct arrival, patience);
    throttle_log(&a->ln->impatient, loop_now_ms(a->ln->loop), LOG_INFO,
                 "listener %s: %s: timed out waiting for a handshake slot -> closed",
                 a->ln->address, stream_peer_address(a->stream));
    stream_close(a->stream);
}

static void refuse(struct arrival *a)
{
    struct listener *ln = a->ln;
    throttle_log(&ln->refused, loop_now_ms(ln->loop), LOG_WARN,
                 "listener %s: %s: too many pending handshakes from this address -> closed",
                 ln->address, stream_peer_address(a->stream));
    stream_close(a->stream);
}

static void queue_up(struct arrival *a)
{
    struct listener *ln = a->ln;
    struct ip peer = stream_peer_ip(a->stream);
    if (turnstile_enter(&ln->turnstile, &a->place, peer)) {
        stream_greet(a->stream);
        return;
    }
    if (ln->opt.is_urgent != NULL && ln->opt.is_urgent(ln->arg, peer))
        turnstile_prefer(&ln->turnstile, &a->place);
    timer_start(&a->patience, ln->patience_ms);
    struct turnstile_place *excess = turnstile_excess(&ln->turnstile);
    if (excess != NULL)
        refuse(CONTAINER_OF(excess, struct arrival, place));
}

/* Its ClientHello would still be read, and answered at the full cost, for nobody. */
static bool has_given_up(const struct arrival *a)
{
    struct pollfd p = {.fd = -1, .events = POLLRDHUP};
    return a->stream->state == STREAM_CONNECTING && uv_fileno(&a->stream->uv.handle, &p.fd) == 0 &&
           poll(&p, 1, 0) > 0;
}

static void admit(struct listener *ln)
{
    struct turnstile_place *p;
    while ((p = turnstile_next(&ln->turnstile)) != NULL) {
        struct arrival *a = CONTAINER_OF(p, struct arrival, place);
        timer_stop(&a->patience);
        if (has_given_up(a))
            stream_close(a->stream);
        else
            stream_greet(a->stream);
    }
}

/* A full line takes newcomers all the same: for each of them somebody goes. */
static bool has_room(const struct listener *ln)
{
    bool is_line = ln->opt.stream.tls != NULL;
    return ln->turn_accepts < LISTENER_TURN_ACCEPTS && ln->n_streams < ln->opt.max_streams &&
           ln->n_greeting <
               ln->opt.max_handshakes + (is_line ? ln->opt.max_waiting + MAX_CLOSING : 0);
}

static void accept_some(struct listener *ln)
{
    while (ln->waiting && !ln->is_paused && !uv_is_closing(&ln->uv.handle) && has_room(ln)) {
        ln->waiting = false; /* uv_accept() may make on_connection() set it again, later */
        ln->turn_accepts++;
        defer_call(&ln->next_turn);
        struct arrival *a = xcalloc(1, sizeof(*a));
        struct err e = {0};
        a->ln = ln;
        timer_init(&a->patience, ln->loop, on_out_of_patience);
        list_add_tail(&ln->greeting, &a->link);
        ln->n_greeting++;
        ln->n_streams++;
        ln->refs++;
        a->stream = stream_accept(ln->loop, &ln->uv.stream, ln->is_tcp, &ln->opt.stream,
                                  &arrival_ops, a, on_stream_freed, ln, &e);
        if (a->stream == NULL) {
            log_warn("listener %s: %s -> dropped", ln->address, e.msg);
            arrival_done(a);
        } else if (ln->opt.stream.tls != NULL) {
            queue_up(a);
        } else {
            stream_greet(a->stream);
        }
    }
}

static void on_next_turn(struct defer *d)
{
    struct listener *ln = CONTAINER_OF(d, struct listener, next_turn);
    ln->turn_accepts = 0;
    accept_some(ln);
}

static void on_connection(uv_stream_t *server, int status)
{
    struct listener *ln = server->data;
    if (status < 0) {
        log_warn("listener %s: accept: %s", ln->address, uv_strerror(status));
        return;
    }
    ln->waiting = true;
    accept_some(ln);
}

static void on_handle_closed(uv_handle_t *h)
{
    struct listener *ln = h->data;
    ln->handle_closed = true;
    maybe_free(ln);
}

/* Makes the listener around a bound socket; takes `fd`. */
static int listener_adopt(struct listener **ret, struct loop *l, int fd, bool is_tcp, char *address,
                          const struct listener_options *opt, listener_accept_cb cb, void *arg,
                          struct err *e)
{
    struct listener *ln = xcalloc(1, sizeof(*ln));
    ln->loop = l;
    ln->on_accept = cb;
    ln->arg = arg;
    ln->is_tcp = is_tcp;
    ln->address = address;
    list_init(&ln->greeting);
    defer_init(&ln->next_turn, l, on_next_turn);
    if (opt != NULL)
        ln->opt = *opt;
    if (ln->opt.max_streams == 0)
        ln->opt.max_streams = LISTENER_MAX_STREAMS_DEFAULT;
    if (ln->opt.max_handshakes == 0)
        ln->opt.max_handshakes = LISTENER_MAX_HANDSHAKES_DEFAULT;
    if (ln->opt.max_waiting == 0)
        ln->opt.max_waiting = LISTENER_MAX_WAITING_DEFAULT;
    /* Whoever holds the places now will be done or timed out by then. */
    ln->patience_ms =
        2 * (ln->opt.stream.handshake_timeout_ms != 0 ? ln->opt.stream.handshake_timeout_ms
                                                      : STREAM_HANDSHAKE_TIMEOUT_MS_DEFAULT);
    uint64_t seed;
    loop_random(l, &seed, sizeof(seed));
    turnstile_init(&ln->turnstile, ln->opt.max_handshakes, ln->opt.max_waiting, seed);
    if (ln->opt.stream.tls != NULL)
        tls_ctx_ref(ln->opt.stream.tls);
    ln->opt.stream.server_name = NULL; /* means nothing on this side */

    int rv =
        is_tcp ? uv_tcp_init(loop_uv(l), &ln->uv.tcp) : uv_pipe_init(loop_uv(l), &ln->uv.pipe, 0);
    assert(rv == 0);
    ln->uv.handle.data = ln;
    rv = is_tcp ? uv_tcp_open(&ln->uv.tcp, fd) : uv_pipe_open(&ln->uv.pipe, fd);
    if (rv != 0)
        close(fd);
    else
        rv = uv_listen(&ln->uv.stream, BACKLOG, on_connection);
    if (rv != 0) {
        (void)err_set(e, rv == UV_EADDRINUSE ? ERR_EXISTS : ERR_IO, "listen on %s: %s", address,
                      uv_strerror(rv));
        uv_close(&ln->uv.handle, on_handle_closed); /* which frees it */
        return rv == UV_EADDRINUSE ? ERR_EXISTS : ERR_IO;
    }
    *ret = ln;
    return 0;
}

/* ---- TCP ---- */

static char *tcp_address_text(int fd, uint16_t *ret_port)
{
    struct sockaddr_storage sa;
    socklen_t len = sizeof(sa);
    struct ip ip;
    *ret_port = 0;
    if (getsockname(fd, (struct sockaddr *)&sa, &len) < 0 ||
        !ip_from_sockaddr((struct sockaddr *)&sa, &ip, ret_port))
        return xstrdup("tcp");
    return host_port_text(ip_text(ip).s, *ret_port);
}

int listener_new_tcp(struct listener **ret, struct loop *l, const char *host, uint16_t port,
                     const struct listener_options *opt, listener_accept_cb cb, void *arg,
                     struct err *e)
{
    struct ip ip;
    if (!ip_parse(host, &ip))
        return err_set(e, ERR_INVALID, "listen on %s: not a numeric address", host);
    CLEANUP(closep) int fd = socket(ip.family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return err_errno(e, errno, "create a socket for %s", host);
    const int on = 1, off = 0;
    struct sockaddr_storage sa;
    socklen_t len = ip_to_sockaddr(ip, port, &sa);
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on,
                     sizeof(on)); /* bind() tells if it matters */
    if (ip.family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    if (bind(fd, (struct sockaddr *)&sa, len) < 0) {
        int saved = errno;
        (void)err_errno(e, saved, "listen on %s port %u", host, port);
        if (e != NULL && saved == EADDRINUSE)
            e->code = ERR_EXISTS;
        return saved == EADDRINUSE ? ERR_EXISTS : ERR_IO;
    }
    uint16_t chosen;
    char *address = tcp_address_text(fd, &chosen);
    int rv = listener_adopt(ret, l, steal_fd(&fd), true, address, opt, cb, arg, e);
    if (rv == 0)
        (*ret)->port = chosen;
    return rv;
}

int listener_from_fd(struct listener **ret, struct loop *l, int fd,
                     const struct listener_options *opt, listener_accept_cb cb, void *arg,
                     struct err *e)
{
    struct sockaddr_un sa = {0};
    socklen_t len = sizeof(sa);
    if (getsockname(fd, (struct sockaddr *)&sa, &len) == 0 && sa.sun_family == AF_UNIX)
        return listener_adopt(ret, l, fd, false,
                              xasprintf("unix://%.*s", (int)sizeof(sa.sun_path), sa.sun_path), opt,
                              cb, arg, e);
    uint16_t port;
    char *address = tcp_address_text(fd, &port);
    int rv = listener_adopt(ret, l, fd, true, address, opt, cb, arg, e);
    if (rv == 0)
        (*ret)->port = port;
    return rv;
}

/* ---- Unix sockets ---- */

/* A path too long for an address is reached through its directory, which `*ret_dir` holds open. */
static int unix_sockaddr(const char *path, struct sockaddr_un *ret, int *ret_dir, struct err *e)
{
    const char *name = strrchr(path, '/');
    *ret = (struct sockaddr_un){.sun_family = AF_UNIX};
    int n = snprintf(ret->sun_path, sizeof(ret->sun_path), "%s", path);
    if ((size_t)n >= sizeof(ret->sun_path) && name != NULL) {
        CLEANUP(freep) char *dir = xstrndup(path, (size_t)(name - path) + 1);
        *ret_dir = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (*ret_dir < 0)
            return err_errno(e, errno, "listen on unix socket %s", path);
        n = snprintf(ret->sun_path, sizeof(ret->sun_path), "/proc/self/fd/%d%s", *ret_dir, name);
    }
    if (n == 0 || (size_t)n >= sizeof(ret->sun_path))
        return err_set(e, ERR_INVALID, "listen on unix socket %s: its path is empty or too long",
                       path);
    return 0;
}

/* Makes way for our socket file: a socket on which nobody listens is what a dead process left. */
static int remove_stale(const char *path, const struct sockaddr_un *sa, struct err *e)
{
    struct stat st;
    if (lstat(path, &st) < 0)
        return errno == ENOENT ? 0 : err_errno(e, errno, "stat %s", path);
    if (!S_ISSOCK(st.st_mode))
        return err_set(e, ERR_EXISTS,
                       "listen on unix socket %s: the path exists and is not a socket", path);
    /* Of the wrong type on purpose: a real connection would start a socket-activated service. */
    CLEANUP(closep) int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return err_errno(e, errno, "create a socket");
    if (connect(fd, (const struct sockaddr *)sa, sizeof(*sa)) == 0 || errno == EPROTOTYPE)
        return err_set(e, ERR_EXISTS,
                       "listen on unix socket %s: another process is already listening there",
                       path);
    if (errno != ECONNREFUSED)
        return err_errno(e, errno, "check for a listener on %s", path);
    if (unlink(path) < 0)
        return err_errno(e, errno, "remove the old socket %s", path);
    log_info("listener unix://%s: stale socket -> replaced", path);
    return 0;
}

int listener_new_unix(struct listener **ret, struct loop *l, const char *path,
                      const struct listener_options *opt, listener_accept_cb cb, void *arg,
                      struct err *e)
{
    struct sockaddr_un sa;
    struct stat st;
    mode_t mode = opt != NULL && opt->unix_mode != 0 ? opt->unix_mode : 0600;
    CLEANUP(closep) int dir = -1;
    int rv = unix_sockaddr(path, &sa, &dir, e);
    if (rv == 0)
        rv = remove_stale(path, &sa, e);
    if (rv < 0)
        return rv;
    CLEANUP(closep) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return err_errno(e, errno, "create a socket for %s", path);
    if (bind(fd, (const struct sockaddr *)&sa, sizeof(sa)) < 0)
        return err_errno(e, errno, "listen on unix socket %s", path);
    /* Nobody gets in before listen(), so that the file never stands open with other rights. */
    if ((opt != NULL && opt->unix_set_group && lchown(path, (uid_t)-1, opt->unix_group) < 0) ||
        chmod(path, mode) < 0 || lstat(path, &st) < 0) {
        rv = err_errno(e, errno, "set the permissions of %s", path);
        (void)unlink(path);
        return rv;
    }
    rv =
        listener_adopt(ret, l, steal_fd(&fd), false, xasprintf("unix://%s", path), opt, cb, arg, e);
    if (rv < 0) {
        (void)unlink(path);
        return rv;
    }
    (*ret)->path = xstrdup(path);
    (*ret)->path_dev = st.st_dev;
    (*ret)->path_ino = st.st_ino;
    return 0;
}

/* ---- The rest ---- */

void listener_set_tls(struct listener *ln, struct tls_ctx *tls)
{
    struct tls_ctx *old = ln->opt.stream.tls;
    ln->opt.stream.tls = tls != NULL ? tls_ctx_ref(tls) : NULL;
    tls_ctx_unref(old);
}

uint16_t listener_port(const struct listener *ln)
{
    return ln->port;
}

void listener_pause(struct listener *ln)
{
    ln->is_paused = true;
}

void listener_resume(struct listener *ln)
{
    ln->is_paused = false;
    defer_call(&ln->next_turn);
}

const char *listener_address(const struct listener *ln)
{
    return ln->address;
}

size_t listener_streams(const struct listener *ln)
{
    return ln->n_streams;
}

bool listener_has_accepted(const struct listener *ln, const struct stream *s)
{
    return s->on_freed_arg == ln;
}

void listener_close(struct listener *ln, void (*closed)(void *arg), void *arg)
{
    struct stat st;
    assert(!ln->closing);
    ln->closing = true;
    ln->closed = closed;
    ln->closed_arg = arg;
    defer_cancel(&ln->next_turn);
    if (ln->path != NULL && lstat(ln->path, &st) == 0 && st.st_dev == ln->path_dev &&
        st.st_ino == ln->path_ino)
        (void)unlink(ln->path); /* if it stays, the next one replaces it */
    LIST_FOR_EACH(a, &ln->greeting, struct arrival, link)
        stream_close(a->stream);
    uv_close(&ln->uv.handle, on_handle_closed);
}
