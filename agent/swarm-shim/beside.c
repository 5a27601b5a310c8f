/* beside.c - see beside.h. */
#include "agent/swarm-shim/beside.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>

#include "agent/swarm-shim/libc/text.h"

#define KILL_MS  10000
#define START_MS 20000

uint64_t beside_namespaces(const struct plan *p)
{
    return ((p->flags & PLAN_JOIN_USER) != 0 ? CLONE_NEWUSER : 0u) |
           ((p->flags & PLAN_JOIN_NET) != 0 ? CLONE_NEWNET : 0u) |
           ((p->flags & PLAN_JOIN_IPC) != 0 ? CLONE_NEWIPC : 0u) |
           ((p->flags & PLAN_JOIN_PIDS) != 0 ? CLONE_NEWPID : 0u);
}

static bool join(const struct shim *s, int32_t fd, uint64_t kind)
{
    return (beside_namespaces(s->plan) & kind) == 0 || syscall(SYS_setns, s->fds[fd], kind) == 0;
}

/* The user namespace comes last: in it we have no rights over other containers. */
static bool join_all(const struct shim *s)
{
    const struct plan *p = s->plan;
    return join(s, p->join_net_fd, CLONE_NEWNET) && join(s, p->join_ipc_fd, CLONE_NEWIPC) &&
           join(s, p->join_pids_fd, CLONE_NEWPID) && join(s, p->join_user_fd, CLONE_NEWUSER);
}

/* Returns in the child alone; tells its pid, or minus errno. The other container may see the child
 * while that has the host's files yet, but cannot trace it: the shim is not dumpable, and its
 * memory is of the host's user namespace. */
static void run_helper(const struct shim *s, struct clone_args args, int tell)
{
    args.flags = (args.flags & ~(uint64_t)CLONE_PIDFD) | CLONE_PARENT;
    args.pidfd = args.exit_signal = 0;
    long pid = join_all(s) ? sys_clone3(&args) : -1;
    if (pid == 0)
        return;
    int told = pid > 0 ? (int)pid : -errno;
    (void)!write(tell, &told, sizeof(told)); /* silence is a failure */
    _exit(0);
}

pid_t beside_clone(struct shim *s, struct clone_args args)
{
    int ends[2], told = -ECHILD;
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0)
        return -1;
    /* The helper borrows our memory, and the child gets a copy as usual. The helper stays in our
     * cgroup: in the container's it would count against the limit of processes. */
    pid_t helper = vfork();
    if (helper == 0) {
        run_helper(s, args, ends[1]);
        told = 0;
    } else if (helper < 0) {
        told = -errno;
    } else {
        (void)waitpid(helper, NULL, 0); /* it is ours, and waits for nothing */
        (void)!read(ends[0], &told, sizeof(told));
    }
    close(ends[0]);
    close(ends[1]);
    if (told > 0 && (s->pidfd = (int)syscall(SYS_pidfd_open, told, 0)) < 0)
        return -1; /* the child ends when it hears that we have gone */
    errno = told < 0 ? -told : 0;
    return told < 0 ? -1 : told;
}

int beside_check_start(struct shim *s)
{
    static const struct report late = {
        .kind = REPORT_FAILED,
        .error = ETIMEDOUT,
        .what =
            "start in the other container's PID namespace, whose processes may have stopped it"};
    bool waits = s->status.state == SHIM_STATE_SETUP || s->status.state == SHIM_STATE_STARTING;
    if (!waits || s->ending || (s->plan->flags & PLAN_JOIN_PIDS) == 0) {
        s->waiting_until_ms = 0;
        return -1;
    }
    int64_t now = shim_now_ms();
    if (s->waiting_until_ms == 0)
        s->waiting_until_ms = now + START_MS;
    if (now < s->waiting_until_ms)
        return (int)(s->waiting_until_ms - now);
    s->failure = late;
    sys_pidfd_send_signal(s->pidfd, SIGKILL);
    return -1;
}

/* Who is in its control group, one a line. */
static int open_members(const struct shim *s)
{
    char path[32];
    struct text t;
    if (s->cgroup_fd >= 0)
        return openat(s->cgroup_fd, "cgroup.procs", O_RDONLY | O_CLOEXEC);
    text_init(&t, path, sizeof(path));
    text_str(&t, "/proc/self/fd/");
    text_i64(&t, s->task_fds[0]);
    return open(path, O_RDONLY | O_CLOEXEC);
}

/* False if there were none. */
static bool kill_members(const struct shim *s)
{
    char buf[512];
    bool found = false;
    pid_t pid = 0;
    int fd = open_members(s);
    for (ssize_t n; (n = read(fd, buf, sizeof(buf))) > 0;)
        for (ssize_t i = 0; i < n; i++) {
            if (buf[i] == '\n' && pid > 0)
                found |= kill(pid, SIGKILL) == 0;
            pid = buf[i] == '\n' ? 0 : pid * 10 + (buf[i] - '0');
        }
    shim_close(&fd);
    return found;
}

void beside_kill_rest(const struct shim *s)
{
    int64_t until = shim_now_ms() + KILL_MS;
    if ((s->plan->clone_flags & CLONE_NEWPID) != 0)
        return;
    /* Since Linux 5.14; it is quicker than who forks, and reaches groups below. */
    int all = openat(s->cgroup_fd, "cgroup.kill", O_WRONLY | O_CLOEXEC);
    (void)!write(all, "1", 1);
    shim_close(&all);
    while (kill_members(s) && shim_now_ms() < until)
        (void)poll(NULL, 0, 1);
}
