/* process.c - see process.h. */
#include "agent/swarmd/node/supervisor/process.h"

#include <assert.h>
#include <errno.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <uv.h>

#include "common/log.h"
#include "common/loop.h"
#include "common/mem.h"

struct process {
    pid_t pid;
    bool is_child;
    union {
        uv_process_t child;
        uv_poll_t found; /* of pidfd: readable when it has ended */
    } handle;
    int pidfd; /* -1 for a child */
    process_exit_cb cb;
    void *arg;
    void (*closed)(void *arg);
};

static struct process *process_new(process_exit_cb cb, void *arg)
{
    struct process *p = xcalloc(1, sizeof(*p));
    p->pidfd = -1;
    p->cb = cb;
    p->arg = arg;
    return p;
}

static void on_handle_closed(uv_handle_t *h)
{
    struct process *p = h->data;
    if (p->pidfd >= 0)
        close(p->pidfd);
    if (p->closed != NULL)
        p->closed(p->arg);
    free(p);
}

static uv_handle_t *handle_of(struct process *p)
{
    uv_handle_t *h =
        p->is_child ? (uv_handle_t *)&p->handle.child : (uv_handle_t *)&p->handle.found;
    h->data = p;
    return h;
}

static void on_child_exit(uv_process_t *child, int64_t status, int signal_number)
{
    struct process *p = child->data;
    char how[64];
    if (signal_number != 0)
        snprintf(how, sizeof(how), "was killed by signal %d", signal_number);
    else
        snprintf(how, sizeof(how), "exited with code %d", (int)status);
    p->cb(p->arg, how);
}

static void on_found_exit(uv_poll_t *poll, int status, int events)
{
    struct process *p = poll->data;
    (void)status;
    (void)events; /* a pidfd has no other news */
    uv_poll_stop(poll);
    p->cb(p->arg, "ended");
}

int process_spawn(struct process **ret, struct loop *loop, const struct process_spec *spec,
                  process_exit_cb cb, void *arg, struct err *e)
{
    const char *stream = getenv("JOURNAL_STREAM"); /* it shares our stderr */
    CLEANUP(freep) char *journal = stream != NULL ? xasprintf("JOURNAL_STREAM=%s", stream) : NULL;
    const char *step_s = getenv("SWARM_HISTORY_STEP");
    CLEANUP(freep) char *step = step_s != NULL ? xasprintf("SWARM_HISTORY_STEP=%s", step_s) : NULL;
    char *env[] = {(char *)"PATH=/usr/sbin:/usr/bin:/sbin:/bin", step, NULL, NULL};
    env[step != NULL ? 2 : 1] = journal;
    uv_stdio_container_t stdio[] = {{.flags = UV_IGNORE},
                                    {.flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO},
                                    {.flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO},
                                    {.flags = UV_INHERIT_FD, .data.fd = spec->control_fd}};
    uv_process_options_t opt = {.exit_cb = on_child_exit,
                                .file = spec->args[0],
                                .args = (char **)spec->args, /* libuv only reads them */
                                .env = env,
                                .cwd = "/",
                                .flags = UV_PROCESS_DETACHED, /* its own session */
                                .stdio_count = ARRAY_SIZE(stdio),
                                .stdio = stdio};
    if (spec->user != NULL) { /* another user has no capabilities, and after an exec gets none */
        opt.flags |= UV_PROCESS_SETUID | UV_PROCESS_SETGID;
        opt.uid = spec->user->pw_uid;
        opt.gid = spec->user->pw_gid;
    }
    struct process *p = process_new(cb, arg);
    p->is_child = true;
    int rv = uv_spawn(loop_uv(loop), &p->handle.child, &opt);
    if (rv < 0) {
        uv_close(handle_of(p), on_handle_closed); /* it was initialised all the same */
        return err_set(e, ERR_IO, "start %s: %s", spec->args[0], uv_strerror(rv));
    }
    handle_of(p)->data = p;
    p->pid = p->handle.child.pid;
    *ret = p;
    return 0;
}

int process_adopt(struct process **ret, struct loop *loop, pid_t pid, process_exit_cb cb, void *arg,
                  struct err *e)
{
    int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    if (fd < 0)
        return err_errno(e, errno, "watch process %d", (int)pid);
    struct process *p = process_new(cb, arg);
    p->pid = pid;
    p->pidfd = fd;
    int rv = uv_poll_init(loop_uv(loop), &p->handle.found, fd);
    if (rv < 0) {
        close(fd);
        free(p);
        return err_set(e, ERR_IO, "watch process %d: %s", (int)pid, uv_strerror(rv));
    }
    handle_of(p)->data = p;
    uv_poll_start(&p->handle.found, UV_READABLE, on_found_exit);
    *ret = p;
    return 0;
}

pid_t process_pid(const struct process *p)
{
    return p->pid;
}

void process_kill(struct process *p)
{
    int rv = p->is_child ? uv_process_kill(&p->handle.child, SIGKILL)
             : syscall(SYS_pidfd_send_signal, p->pidfd, SIGKILL, NULL, 0) < 0 ? -errno
                                                                              : 0;
    if (rv < 0 && rv != -ESRCH)
        log_warn("kill process %d: %s", (int)p->pid, strerror(-rv));
}

int process_runs(const struct process *p, const char *path, bool *ret, struct err *e)
{
    char exe[32];
    struct stat running, there;
    snprintf(exe, sizeof(exe), "/proc/%d/exe", (int)p->pid);
    if (stat(exe, &running) < 0) /* of a file that was replaced, too */
        return err_errno(e, errno, "program of process %d", (int)p->pid);
    if (stat(path, &there) < 0)
        return err_errno(e, errno, "program %s", path);
    *ret = running.st_dev == there.st_dev && running.st_ino == there.st_ino;
    return 0;
}

void process_close(struct process *p, void (*closed)(void *arg))
{
    assert(p->closed == NULL);
    p->closed = closed;
    uv_close(handle_of(p), on_handle_closed);
}
