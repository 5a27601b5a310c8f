/* hooks.c - see hooks.h. */
#include "agent/swarm-shim/setup/hooks.h"

#include <linux/memfd.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "agent/swarm-shim/libc/sys.h"
#include "agent/swarm-shim/libc/text.h"
#include "agent/swarm-shim/protocol/report.h"
#include "agent/swarm-shim/setup/confine.h"
#include "agent/swarm-shim/setup/lsm.h"

#define OUTPUT_TAIL_BYTES 300
#define TIMEOUT_S_MAX     86400

/* A file, not a pipe: a hook need not read it. */
static int make_state(const struct plan *plan, int sync)
{
    const char *head = plan_text(plan, plan->hook_state);
    char tail[32];
    struct text t;
    text_init(&t, tail, sizeof(tail));
    text_str(&t, ",\"pid\":");
    text_i64(&t, syscall(SYS_getpid));
    text_str(&t, "}\n");
    int fd = (int)syscall(SYS_memfd_create, "state", MFD_CLOEXEC);
    if (fd < 0 || write(fd, head, strlen(head)) != (ssize_t)strlen(head) ||
        write(fd, tail, text_len(&t)) != (ssize_t)text_len(&t) || lseek(fd, 0, SEEK_SET) < 0)
        report_fail(sync, "write the state for a CDI hook", NULL);
    return fd;
}

/* The working directory must not be the image's: a relative path would run its files. */
_Noreturn static void become(const struct plan *plan, const struct plan_hook *h, int in, int out)
{
    char path[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    char *default_env[] = {path, NULL};
    char **env = plan_list(plan, h->env);
    confine_unblock_signals();
    umask(022);
    if (dup2(in, 0) == 0 && dup2(out, 1) == 1 && dup2(out, 2) == 2 && chdir("/") == 0 &&
        sys_close_range(3, ~0U, 0) == 0 && lsm_release_next_exec(plan))
        execve(plan_text(plan, h->path), plan_list(plan, h->args), env != NULL ? env : default_env);
    _exit(126);
}

_Noreturn static void fail(const char *path, int status, int output, int sync)
{
    char what[REPORT_TEXT_MAX], tail[OUTPUT_TAIL_BYTES];
    struct text t;
    off_t size = lseek(output, 0, SEEK_END);
    ssize_t n =
        pread(output, tail, sizeof(tail), size > OUTPUT_TAIL_BYTES ? size - OUTPUT_TAIL_BYTES : 0);
    while (n > 0 && tail[n - 1] == '\n')
        n--;
    for (ssize_t i = 0; i < n; i++)
        if (tail[i] < ' ' || tail[i] > '~')
            tail[i] = ' ';
    text_init(&t, what, sizeof(what));
    text_str(&t, path);
    text_str(&t, " exited with status ");
    text_i64(&t, WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
    if (n > 0) {
        text_str(&t, ": ");
        text_bytes(&t, tail, (size_t)n);
    }
    errno = ECANCELED;
    report_fail(sync, "CDI hook", what);
}

static void run(const struct plan *plan, const struct plan_hook *h, int sync)
{
    const char *path = plan_text(plan, h->path);
    int in = make_state(plan, sync), out = (int)syscall(SYS_memfd_create, "output", MFD_CLOEXEC);
    int pidfd = -1, status = 0;
    struct clone_args args = {
        .flags = CLONE_PIDFD, .pidfd = (uint64_t)(uintptr_t)&pidfd, .exit_signal = SIGCHLD};
    pid_t pid = out >= 0 && access(path, X_OK) == 0 ? (pid_t)sys_clone3(&args) : -1;
    if (pid == 0)
        become(plan, h, in, out);
    if (pid < 0)
        report_fail(sync, "run the CDI hook", path);
    struct pollfd ended = {.fd = pidfd, .events = POLLIN};
    uint32_t timeout_s = h->timeout_s < TIMEOUT_S_MAX ? h->timeout_s : TIMEOUT_S_MAX;
    if (poll(&ended, 1, (int)timeout_s * 1000) <= 0) { /* every signal is blocked */
        errno = ETIMEDOUT;
        report_fail(sync, "wait for the CDI hook", path); /* it is killed with the container */
    }
    if (waitpid(pid, &status, 0) < 0)
        report_fail(sync, "wait for the CDI hook", path);
    if (status != 0)
        fail(path, status, out, sync);
    close(pidfd);
    close(in);
    close(out);
}

void hooks_run(const struct plan *plan, int sync)
{
    const struct plan_hook *hooks = plan_at(plan, plan->hooks);
    for (size_t i = 0; i < plan_count(plan->hooks, sizeof(*hooks)); i++)
        run(plan, &hooks[i], sync);
}
