/* confine_test.c - tests the filter of agent/probe/confine.c. */
#include "agent/probe/confine.h"

#include <signal.h>
#include <stdbool.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/unit.h"

#define CONNECTION 40

/* Is a confined child killed for this call? Its other arguments are 0. */
static bool is_killed_for(long call, long first)
{
    int status;
    pid_t pid = fork();
    if (pid == 0) {
        if (setrlimit(RLIMIT_CORE, &(struct rlimit){0}) < 0 ||
            confine_to_connection(CONNECTION, NULL) < 0)
            _exit(1);
        (void)syscall(call, first, 0, 0, 0, 0, 0);
        _exit(0);
    }
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert(status == 0 || WTERMSIG(status) == SIGSYS);
    return status != 0;
}

START_TEST(it_can_read_its_connection_and_report_and_nothing_else)
{
    ck_assert(!is_killed_for(SYS_read, CONNECTION));
    ck_assert(!is_killed_for(SYS_write, STDOUT_FILENO));
#if !defined(__SANITIZE_ADDRESS__)
    ck_assert(is_killed_for(SYS_read, STDIN_FILENO));
    ck_assert(is_killed_for(SYS_write, CONNECTION));
    ck_assert(is_killed_for(SYS_openat, 0));
    ck_assert(is_killed_for(SYS_socket, 0));
    ck_assert(is_killed_for(SYS_connect, CONNECTION));
    ck_assert(is_killed_for(SYS_execve, 0));
#endif
}
END_TEST

UNIT_MAIN("agent/probe/confine", it_can_read_its_connection_and_report_and_nothing_else)
