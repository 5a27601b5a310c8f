/* control.c - see control.h. */
#include "agent/swarm-shim/control.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define BACKLOG 128 /* swarmds may come and go while we wait for the log's disk */

bool control_listen(struct shim *s)
{
    struct sockaddr_un addr = {.sun_family = AF_UNIX};
    memcpy(addr.sun_path, SHIM_SOCKET, sizeof(SHIM_SOCKET));
    s->listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (s->listener < 0)
        return false;
    mode_t was = umask(0177);
    int rv = bind(s->listener, (struct sockaddr *)&addr, sizeof(addr));
    umask(was);
    return rv == 0 && listen(s->listener, BACKLOG) == 0;
}

static bool is_root(int fd)
{
    struct ucred peer;
    socklen_t len = sizeof(peer);
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 && peer.uid == 0;
}

void control_accept(struct shim *s)
{
    int fd = accept4(s->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0)
        return;
    for (int i = 0; i < SHIM_CONNS_MAX; i++) {
        if (s->conns[i] < 0 && is_root(fd)) {
            s->conns[i] = fd;
            return;
        }
    }
    close(fd);
}

static void drop(struct shim *s, int conn)
{
    shim_close(&s->conns[conn]);
    if (s->waiting_conn == conn)
        s->waiting_conn = -1;
    for (int i = 0; i < SHIM_EXECS_MAX; i++)
        if (s->execs[i].used && s->execs[i].conn == conn)
            s->execs[i].conn = -1;
}

void control_close_fds(struct control_message *m, uint32_t from)
{
    for (uint32_t i = from; i < m->fd_count; i++)
        shim_close(&m->fds[i]);
    if (from < m->fd_count)
        m->fd_count = from;
}

static void take_fds(struct control_message *m, struct msghdr *msg)
{
    for (struct cmsghdr *c = CMSG_FIRSTHDR(msg); c != NULL; c = CMSG_NXTHDR(msg, c)) {
        if (c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_RIGHTS)
            continue;
        m->fd_count = (uint32_t)((c->cmsg_len - CMSG_LEN(0)) / sizeof(int));
        memcpy(m->fds, CMSG_DATA(c), m->fd_count * sizeof(int));
        return;
    }
}

bool control_receive(struct shim *s, int conn, struct control_message *ret)
{
    union {
        struct cmsghdr align;
        char bytes[CMSG_SPACE(CONTROL_FDS_MAX * sizeof(int))];
    } control;
    struct iovec iov = {.iov_base = &ret->request, .iov_len = sizeof(ret->request)};
    struct msghdr msg = {.msg_iov = &iov,
                         .msg_iovlen = 1,
                         .msg_control = &control,
                         .msg_controllen = sizeof(control)};
    ret->fd_count = 0;
    ssize_t n = recvmsg(s->conns[conn], &msg, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return false;
    if (n >= 0)
        take_fds(ret, &msg);
    if (n != (ssize_t)sizeof(ret->request) || ret->request.version != SHIM_PROTOCOL_VERSION ||
        (msg.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) != 0) {
        control_close_fds(ret, 0);
        drop(s, conn);
        return false;
    }
    return true;
}

static void send_with_fds(struct shim *s, int conn, struct shim_reply *r, const int *fds,
                          uint32_t fd_count)
{
    union {
        struct cmsghdr align;
        char bytes[CMSG_SPACE(SHIM_KEPT_MAX * sizeof(int))];
    } control;
    struct iovec iov = {.iov_base = r, .iov_len = SHIM_REPLY_HEAD + r->text_len};
    struct msghdr msg = {.msg_iov = &iov, .msg_iovlen = 1};
    if (conn < 0 || s->conns[conn] < 0)
        return;
    if (fd_count > 0) {
        memset(&control, 0, sizeof(control));
        msg.msg_control = &control;
        msg.msg_controllen = (socklen_t)CMSG_SPACE(fd_count * sizeof(int)); /* musl's type */
        struct cmsghdr *h = CMSG_FIRSTHDR(&msg);
        h->cmsg_level = SOL_SOCKET;
        h->cmsg_type = SCM_RIGHTS;
        h->cmsg_len = (socklen_t)CMSG_LEN(fd_count * sizeof(int));
        memcpy(CMSG_DATA(h), fds, fd_count * sizeof(int));
    }
    r->version = SHIM_PROTOCOL_VERSION;
    r->status = s->status;
    /* Never wait for a reader: one that lets its buffer fill up is gone, and asks again by
     * connecting anew. */
    if (sendmsg(s->conns[conn], &msg, MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
        drop(s, conn);
}

static void send_reply(struct shim *s, int conn, struct shim_reply *r)
{
    send_with_fds(s, conn, r, NULL, 0);
}

static void set_text(struct shim_reply *r, const char *p, size_t n)
{
    r->text_len = (uint32_t)(n < sizeof(r->text) ? n : sizeof(r->text));
    memcpy(r->text, p, r->text_len);
}

void control_done(struct shim *s, int conn, uint64_t tag, int error, const char *what)
{
    struct shim_reply r;
    memset(&r, 0, SHIM_REPLY_HEAD);
    r.type = SHIM_DONE;
    r.tag = tag;
    r.error = error;
    set_text(&r, what, strlen(what));
    send_reply(s, conn, &r);
}

void control_give(struct shim *s, int conn, uint64_t tag)
{
    struct shim_reply r;
    memset(&r, 0, SHIM_REPLY_HEAD);
    r.type = SHIM_DONE;
    r.tag = tag;
    send_with_fds(s, conn, &r, s->kept, s->kept_count);
}

void control_exec_begun(struct shim *s, const struct exec_slot *x)
{
    struct shim_reply r;
    memset(&r, 0, SHIM_REPLY_HEAD);
    r.type = SHIM_BEGUN;
    r.tag = x->tag;
    r.exec_exit_code = x->pid;
    send_reply(s, x->conn, &r);
}

void control_exec_done(struct shim *s, const struct exec_slot *x, int exit_code)
{
    struct shim_reply r;
    memset(&r, 0, SHIM_REPLY_HEAD);
    r.type = SHIM_DONE;
    r.tag = x->tag;
    r.flags = x->flags;
    r.exec_exit_code = exit_code;
    if (x->failed) {
        r.error = x->report.error;
        set_text(&r, x->report.what, strlen(x->report.what));
    } else {
        set_text(&r, x->len > 0 ? x->text : "", x->len);
    }
    send_reply(s, x->conn, &r);
}

void control_exited(struct shim *s)
{
    for (int i = 0; i < SHIM_CONNS_MAX; i++) {
        struct shim_reply r;
        memset(&r, 0, SHIM_REPLY_HEAD);
        r.type = SHIM_EXITED;
        if (s->failure.kind == REPORT_FAILED) {
            r.error = s->failure.error;
            set_text(&r, s->failure.what, strlen(s->failure.what));
        }
        send_reply(s, i, &r);
    }
}
