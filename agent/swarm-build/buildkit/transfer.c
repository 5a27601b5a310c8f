/* transfer.c - see transfer.h.
 *
 *     client <- call -> tunnel <- socket pair -> thread <-> disk */
#include "agent/swarm-build/buildkit/transfer.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/swarm-build/buildkit/sync.h"
#include "agent/swarm-build/buildkit/tunnel.h"
#include "common/mem.h"
#include "common/work.h"

/* clang-format off */
static const struct kind {
    const char *method;
    enum tunnel_mode mode;
    int (*run)(int fd, const char *path, struct err *e);
} kinds[] = {
    [TRANSFER_RECEIVE_DIRECTORY] = {"/moby.filesync.v1.FileSync/DiffCopy", TUNNEL_MESSAGES, sync_receive},
    [TRANSFER_SEND_DIRECTORY]    = {"/moby.filesync.v1.FileSend/DiffCopy", TUNNEL_MESSAGES, sync_send},
    [TRANSFER_SEND_FILE]         = {"/moby.filesync.v1.FileSend/DiffCopy", TUNNEL_BYTES,    sync_send_file},
};
/* clang-format on */

struct transfer {
    /* The thread's, while it runs. */
    const struct kind *kind;
    char *path;
    int fd;
    struct err thread_error;

    bool is_running;
    struct tunnel *tunnel; /* NULL once it is done */
    struct err tunnel_error;
    uint64_t bytes;
    transfer_done_cb done;
    void *arg;
};

static void finish_if_over(struct transfer *t)
{
    if (t->is_running || t->tunnel != NULL)
        return;
    const struct err *e = &t->thread_error;
    if (t->tunnel_error.code != 0 && (e->code == 0 || e->code == ERR_EOF))
        e = &t->tunnel_error;
    t->done(t->arg, t->bytes, e->code != 0 ? e : NULL);
    free(t->path);
    free(t);
}

static void run(void *arg)
{
    struct transfer *t = arg;
    if (t->kind->run(t->fd, t->path, &t->thread_error) == 0)
        t->thread_error.code = 0;
}

static void on_thread_done(void *arg)
{
    struct transfer *t = arg;
    t->is_running = false;
    if (t->thread_error.code != 0) /* first, or the client would take the end for a good one */
        transfer_cancel(t);
    close(t->fd);
    finish_if_over(t);
}

static void on_tunnel_done(void *arg, const char *failure)
{
    struct transfer *t = arg;
    t->bytes = tunnel_bytes(STEAL(t->tunnel));
    if (failure != NULL)
        (void)err_set(&t->tunnel_error, ERR_IO, "%s", failure);
    finish_if_over(t);
}

struct transfer *transfer_start(struct loop *loop, struct grpc_conn *session,
                                enum transfer_kind kind, const struct http_fields *metadata,
                                const char *path, transfer_done_cb done, void *arg, struct err *e)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0) {
        (void)err_errno(e, errno, "socketpair");
        return NULL;
    }
    struct transfer *t = xmalloc(sizeof(*t));
    *t = (struct transfer){.kind = &kinds[kind],
                           .path = xstrdup(path),
                           .fd = fds[1],
                           .is_running = true,
                           .done = done,
                           .arg = arg};
    t->tunnel = tunnel_start(loop, session, t->kind->method, metadata, fds[0], t->kind->mode,
                             on_tunnel_done, t);
    work_start(loop, WORK_THREAD, run, on_thread_done, t);
    return t;
}

uint64_t transfer_bytes(const struct transfer *t)
{
    return t->tunnel != NULL ? tunnel_bytes(t->tunnel) : t->bytes;
}

void transfer_cancel(struct transfer *t)
{
    if (t->tunnel != NULL)
        tunnel_close(t->tunnel);
}
