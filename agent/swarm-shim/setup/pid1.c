/* pid1.c - see pid1.h. */
#include "agent/swarm-shim/setup/pid1.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/swarm-shim/protocol/report.h"
#include "agent/swarm-shim/setup/lsm.h"

/* Reaps all that has ended; ends us too once it was the main child. */
static void reap(pid_t main_child)
{
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
        if (pid == main_child)
            _exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
}

static _Noreturn void run(pid_t main_child, const sigset_t *all)
{
    for (;;) {
        siginfo_t info;
        int signo = sigwaitinfo(all, &info);
        if (signo == SIGCHLD)
            reap(main_child);
        else if (signo > 0 && signo != SIGTTIN && signo != SIGTTOU)
            kill(main_child, signo);
    }
}

/* Not every SELinux policy allows a change without exec. PID 1 then keeps the shim's label, under
 * which the container cannot reach it. */
static void take_label(const struct plan *plan, int label_fd, const int gate[2], int sync)
{
    if (!lsm_confine_self(plan, label_fd) && plan_at(plan, plan->apparmor) != NULL)
        report_fail(sync, "apply the AppArmor profile to init", NULL);
    close(label_fd);
    close(gate[0]);
    close(gate[1]);
}

static void await_label(const int gate[2])
{
    char none;
    close(gate[1]);
    (void)!read(gate[0], &none, 1); /* its end of file is the message */
}

void pid1_split(const struct plan *plan, int label_fd, int sync)
{
    int gate[2] = {-1, -1};
    if (label_fd >= 0 && pipe2(gate, O_CLOEXEC) < 0)
        report_fail(sync, "create a pipe", NULL);
    sigset_t all, none;
    sigfillset(&all);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &all, NULL);
    pid_t pid = fork();
    if (pid < 0)
        report_fail(sync, "fork", NULL);
    if (pid > 0) {
        if (label_fd >= 0)
            take_label(plan, label_fd, gate, sync);
        close(sync); /* the child's copy tells of its exec */
        run(pid, &all);
    }
    if (label_fd >= 0)
        await_label(gate);
    sigprocmask(SIG_SETMASK, &none, NULL);
}
