/* unpack.c - see unpack.h. */
#include "agent/swarm-image/layers/unpack.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sandbox/sandbox.h"
#include "agent/swarm-image/layers/inflate.h"
#include "common/disk/disk_space.h"
#include "common/fs.h"
#include "common/linux/spawn.h"
#include "common/mem.h"

#define BLOCK_BYTES     (256 * 1024)
#define PIPE_BYTES      (1 << 20)
#define CHECK_EVERY     (1u << 20) /* unpacked bytes */
#define NOTES_BYTES_MAX (20u << 20)

static int make_pipe(int fds[2], struct err *e)
{
    if (pipe2(fds, O_CLOEXEC) < 0)
        return err_errno(e, errno, "pipe");
    (void)fcntl(fds[0], F_SETPIPE_SZ, PIPE_BYTES); /* a smaller pipe only costs time */
    return 0;
}

static void set_nonblocking(int fd)
{
    (void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK);
}

static void close_pair(int fds[2])
{
    closep(&fds[0]);
    closep(&fds[1]);
}

static int start_inflate(struct unpack *u, int blob_fd, const char *empty, struct err *e)
{
    int data[2] = {-1, -1}, error[2] = {-1, -1};
    if (make_pipe(data, e) < 0 || make_pipe(error, e) < 0) {
        close_pair(data);
        return e->code;
    }
    int fds[] = {blob_fd, data[1], error[1]};
    pid_t pid =
        sandbox_spawn(SANDBOX_INFLATE, empty, fds, ARRAY_SIZE(fds), 0, inflate_run, NULL, e);
    closep(&data[1]);
    closep(&error[1]);
    u->inflated_fd = data[0];
    u->inflate_error_fd = error[0];
    if (pid < 0)
        return pid;
    u->inflate = pid;
    u->inflate_pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
    set_nonblocking(u->inflated_fd);
    set_nonblocking(u->inflate_error_fd);
    return u->inflate_pidfd < 0 ? err_errno(e, errno, "pidfd_open") : 0;
}

static int start_untar(struct unpack *u, const char *dir, struct err *e)
{
    int in[2] = {-1, -1}, out[2] = {-1, -1};
    if (make_pipe(in, e) < 0 || make_pipe(out, e) < 0) {
        close_pair(in);
        return e->code;
    }
    int fds[] = {in[0], out[1]};
    pid_t pid = sandbox_spawn(SANDBOX_UNTAR, dir, fds, ARRAY_SIZE(fds), u->job.limits.layer_bytes,
                              untar_run, &u->job, e);
    closep(&in[0]);
    closep(&out[1]);
    u->untar_in_fd = in[1];
    u->untar_out_fd = out[0];
    if (pid < 0)
        return pid;
    u->untar = pid;
    u->untar_pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
    set_nonblocking(u->untar_in_fd);
    set_nonblocking(u->untar_out_fd);
    return u->untar_pidfd < 0 ? err_errno(e, errno, "pidfd_open") : 0;
}

int unpack_start(struct unpack *u, int blob_fd, const char *dir, const char *empty,
                 const struct limits *limits, bool whiteouts, struct err *e)
{
    *u = (struct unpack){
        .inflate_pidfd = -1,
        .untar_pidfd = -1,
        .inflated_fd = -1,
        .inflate_error_fd = -1,
        .untar_in_fd = -1,
        .untar_out_fd = -1,
        .job = {.limits = *limits, .whiteouts = whiteouts},
    };
    u->hasher = hasher_new();
    u->block = xmalloc(BLOCK_BYTES);
    u->dir = xstrdup(dir);
    if (start_inflate(u, blob_fd, empty, e) < 0 || start_untar(u, dir, e) < 0) {
        unpack_done(u);
        return e->code;
    }
    return 0;
}

static int check_bomb(struct unpack *u, struct err *e)
{
    const struct limits *l = &u->job.limits;
    /* headers and padding come on top of the content that layer_bytes bounds */
    uint64_t max = l->layer_bytes + l->layer_entries * 2048 + (1u << 20);
    if (u->inflated > max)
        return err_set(e, ERR_LIMIT, "unpacks to more than the allowed %" PRIu64 " bytes",
                       l->layer_bytes);
    struct disk_space space;
    if (u->inflated - u->checked < CHECK_EVERY)
        return 0;
    u->checked = u->inflated;
    if (disk_space_read(u->dir, &space, e) < 0)
        return e->code;
    if (space.free_bytes < l->reserve_bytes) /* on ENOSPC's text, swarmd removes unused images */
        return err_errno(e, ENOSPC,
                         "stopped after unpacking %" PRIu64 " MiB, to keep %" PRIu64
                         " MiB of the disk free",
                         u->inflated >> 20, l->reserve_bytes >> 20);
    return 0;
}

/* Moves bytes until one side has to wait. */
static int pump(struct unpack *u, struct err *e)
{
    for (;;) {
        if (u->block_at == u->block_len) {
            if (u->inflated_fd < 0)
                return 0;
            ssize_t n = read(u->inflated_fd, u->block, BLOCK_BYTES);
            if (n < 0 && (errno == EAGAIN || errno == EINTR))
                return 0;
            if (n < 0)
                return err_errno(e, errno, "read");
            if (n == 0) {
                closep(&u->inflated_fd);
                return 0;
            }
            hasher_update(u->hasher, u->block, (size_t)n);
            u->block_at = 0;
            u->block_len = (size_t)n;
            u->inflated += (uint64_t)n;
            if (check_bomb(u, e) < 0)
                return e->code;
        }
        if (u->untar_in_fd < 0) {
            u->block_at = u->block_len; /* the child has ended: why, it says on its other pipe */
            return 0;
        }
        ssize_t n = write(u->untar_in_fd, u->block + u->block_at, u->block_len - u->block_at);
        if (n < 0 && (errno == EAGAIN || errno == EINTR))
            return 0;
        if (n < 0 && errno == EPIPE) {
            closep(&u->untar_in_fd);
            return 0;
        }
        if (n < 0)
            return err_errno(e, errno, "write");
        u->block_at += (size_t)n;
    }
}

static int read_notes(struct unpack *u, struct err *e)
{
    while (u->untar_out_fd >= 0) {
        ssize_t n = read(u->untar_out_fd, buf_reserve(&u->notes, 65536), 65536);
        if (n < 0 && (errno == EAGAIN || errno == EINTR))
            return 0;
        if (n < 0)
            return err_errno(e, errno, "read");
        if (n == 0) {
            closep(&u->untar_out_fd);
            return 0;
        }
        u->notes.len += (size_t)n;
        if (u->notes.len > NOTES_BYTES_MAX)
            return err_set(e, ERR_LIMIT, "too many directories that the layer does not describe");
    }
    return 0;
}

static void reap(pid_t *pid, int *ret_status)
{
    if (*pid != 0 && waitpid(*pid, ret_status, WNOHANG) == *pid)
        *pid = 0;
}

static int inflate_failed(struct unpack *u, struct err *e)
{
    char msg[256] = "";
    ssize_t n = read(u->inflate_error_fd, msg, sizeof(msg) - 1);
    if (n > 0)
        return err_set(e, ERR_CORRUPT, "decompress: %.*s", (int)n, msg);
    if (WIFSIGNALED(u->inflate_status))
        return err_set(e, ERR_CORRUPT, "decompress: child killed by signal %d",
                       WTERMSIG(u->inflate_status));
    return err_set(e, ERR_CORRUPT, "decompress: child exited with %d",
                   WEXITSTATUS(u->inflate_status));
}

/* The last record says how it ended; see untar.h. */
static int untar_verdict(struct unpack *u, struct err *e)
{
    const char *notes = (const char *)u->notes.data;
    size_t len = u->notes.len;
    if (len < 2 || notes[len - 1] != '\0') {
        if (WIFSIGNALED(u->untar_status))
            return err_set(e, ERR_CORRUPT, "unpack: child killed by signal %d",
                           WTERMSIG(u->untar_status));
        return err_set(e, ERR_CORRUPT, "unpack: child exited with %d",
                       WEXITSTATUS(u->untar_status));
    }
    const char *last = notes + len - 1;
    while (last > notes && last[-1] != '\0')
        last--;
    if (last[0] == 'F') {
        char *msg;
        long code = strtol(last + 1, &msg, 10);
        if (code > ERR_INVALID || code < ERR_UNKNOWN)
            code = ERR_CORRUPT;
        return err_set(e, (int)code, "unpack: %s", *msg == ' ' ? msg + 1 : msg);
    }
    if (last[0] != 'R' || !WIFEXITED(u->untar_status) || WEXITSTATUS(u->untar_status) != 0 ||
        sscanf(last, "R%" SCNu64 " %" SCNu64 " %" SCNu64, &u->bytes, &u->entries, &u->skipped) != 3)
        return err_set(e, ERR_CORRUPT, "unpack: child returned no valid result");
    u->notes.len = (size_t)(last - notes);
    return 0;
}

int unpack_step(struct unpack *u, struct err *e)
{
    if (pump(u, e) < 0 || read_notes(u, e) < 0)
        return e->code;
    reap(&u->inflate, &u->inflate_status);
    reap(&u->untar, &u->untar_status);
    if (u->untar == 0 && u->untar_out_fd < 0) {
        /* Its verdict comes first: if it gave up, the inflater's broken pipe is only an effect. */
        if (untar_verdict(u, e) < 0) {
            if (u->inflate == 0 && u->inflated_fd < 0 && u->inflate_status != 0 &&
                u->block_at == u->block_len && e->code == ERR_CORRUPT)
                return inflate_failed(u, e);
            return e->code;
        }
        if (u->inflate != 0 || u->inflated_fd >= 0)
            return 0;
        if (u->inflate_status != 0)
            return inflate_failed(u, e);
        u->diff_id = hasher_finish(u->hasher);
        return 1;
    }
    if (u->inflate == 0 && u->inflated_fd < 0 && u->block_at == u->block_len &&
        u->untar_in_fd >= 0) {
        if (u->inflate_status != 0)
            return inflate_failed(u, e);
        closep(&u->untar_in_fd); /* the end of the stream */
    }
    return 0;
}

size_t unpack_poll(const struct unpack *u, struct pollfd fds[UNPACK_POLL_MAX])
{
    size_t n = 0;
    bool holding = u->block_at < u->block_len;
    if (u->inflated_fd >= 0 && !holding)
        fds[n++] = (struct pollfd){.fd = u->inflated_fd, .events = POLLIN};
    if (u->untar_in_fd >= 0 && holding)
        fds[n++] = (struct pollfd){.fd = u->untar_in_fd, .events = POLLOUT};
    if (u->untar_out_fd >= 0)
        fds[n++] = (struct pollfd){.fd = u->untar_out_fd, .events = POLLIN};
    if (u->inflate != 0)
        fds[n++] = (struct pollfd){.fd = u->inflate_pidfd, .events = POLLIN};
    if (u->untar != 0)
        fds[n++] = (struct pollfd){.fd = u->untar_pidfd, .events = POLLIN};
    return n;
}

static void end_child(pid_t *pid)
{
    if (*pid == 0)
        return;
    kill(*pid, SIGKILL);
    (void)spawn_wait(*pid);
    *pid = 0;
}

void unpack_done(struct unpack *u)
{
    if (u->hasher == NULL)
        return; /* never started */
    end_child(&u->inflate);
    end_child(&u->untar);
    closep(&u->inflate_pidfd);
    closep(&u->untar_pidfd);
    closep(&u->inflated_fd);
    closep(&u->inflate_error_fd);
    closep(&u->untar_in_fd);
    closep(&u->untar_out_fd);
    free(u->block);
    free(u->dir);
    hasher_free(u->hasher);
    buf_done(&u->notes);
    *u = (struct unpack){0};
}

int unpack_stdin(const struct job *job, const char *dir, struct err *e)
{
    CLEANUP(freep) char *empty = xasprintf("%s/empty", job->tmp);
    struct unpack u;
    if (fs_mkdirs(dir, 0700, e) < 0 || fs_mkdirs(empty, 0755, e) < 0)
        return e->code;
    int rv = unpack_start(&u, STDIN_FILENO, dir, empty, &job->limits, false, e);
    if (rv < 0)
        return rv;
    while ((rv = unpack_step(&u, e)) == 0) {
        struct pollfd fds[UNPACK_POLL_MAX];
        size_t n = unpack_poll(&u, fds);
        if (poll(fds, n, 1000) < 0 && errno != EINTR) {
            rv = err_errno(e, errno, "poll");
            break;
        }
    }
    unpack_done(&u);
    if (rv == ERR_CORRUPT)
        e->code = ERR_INVALID; /* it is the client's, not our disk's */
    return rv < 0 ? err_wrap(e, "read the archive") : 0;
}
