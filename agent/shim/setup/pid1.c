/* pid1.c - see pid1.h. */
#include "agent/shim/setup/pid1.h"

#include <errno.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/shim/protocol/report.h"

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

void pid1_split(int sync)
{
    sigset_t all, none;
    sigfillset(&all);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &all, NULL);
    pid_t pid = fork();
    if (pid < 0)
        report_fail(sync, "fork", NULL);
    if (pid > 0) {
        close(sync); /* the child's copy tells of its exec */
        run(pid, &all);
    }
    sigprocmask(SIG_SETMASK, &none, NULL);
}
