/* terminate.c - see terminate.h. */
#include "agent/swarm-shim/terminate.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>

#include "agent/swarm-shim/libc/sys.h"

int terminate_signal(const struct shim *s, int signo)
{
    int error = sys_pidfd_send_signal(s->pidfd, signo) < 0 ? errno : 0;
    if (error != EACCES || signo != SIGKILL)
        return error;
    int all = openat(s->cgroup_fd, "cgroup.kill", O_WRONLY | O_CLOEXEC);
    bool is_killed = all >= 0 && write(all, "1", 1) == 1;
    shim_close(&all);
    return is_killed ? 0 : error;
}

static void send_signal(const struct shim *s, int signo)
{
    if (s->pidfd >= 0)
        (void)terminate_signal(s, signo); /* it may have ended just now */
}

void terminate_begin(struct shim *s)
{
    if (s->is_terminating)
        return;
    s->is_terminating = true;
    if (s->status.state != SHIM_STATE_RUNNING) {
        send_signal(s, SIGKILL); /* its program has not begun */
        return;
    }
    send_signal(s, s->plan->stop_signal > 0 ? s->plan->stop_signal : SIGTERM);
    if (s->plan->stop_grace_ms >= 0)
        s->kill_at_ms = shim_now_ms() + s->plan->stop_grace_ms;
}

int terminate_check_grace(struct shim *s)
{
    if (s->kill_at_ms == 0)
        return -1;
    int64_t left_ms = s->kill_at_ms - shim_now_ms();
    if (left_ms > 0)
        return left_ms < INT_MAX ? (int)left_ms : INT_MAX;
    s->kill_at_ms = 0;
    send_signal(s, SIGKILL);
    return -1;
}
