/* confine.c - see confine.h. */
#include "agent/probe/confine.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NOBODY     65534
#define HEAP_BYTES (16u << 20)

#if defined(__SANITIZE_ADDRESS__)
#define SANITIZED true /* the sanitizer maps terabytes, and makes calls of its own */
#else
#define SANITIZED false
#endif

int confine_to_network(int netns_fd, struct err *e)
{
    struct __user_cap_header_struct who = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {0};
    pid_t parent = getppid();
    if (setns(netns_fd, CLONE_NEWNET) < 0)
        return err_errno(e, errno, "enter the container's network namespace");
    if (close_range(STDERR_FILENO + 1, ~0u, 0) < 0)
        return err_errno(e, errno, "close_range");
    if (setgroups(0, NULL) < 0 || setresgid(NOBODY, NOBODY, NOBODY) < 0 ||
        setresuid(NOBODY, NOBODY, NOBODY) < 0 || syscall(SYS_capset, &who, none) < 0)
        return err_errno(e, errno, "switch to user nobody");
    /* After the change of ids, which clears the first. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || prctl(PR_SET_DUMPABLE, 0) < 0 ||
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return err_errno(e, errno, "prctl");
    return getppid() == parent ? 0 : err_set(e, ERR_CANCELED, "swarmd is gone");
}

int confine_to_connection(int fd, struct err *e)
{
    if (SANITIZED)
        return 0;
    if (setrlimit(RLIMIT_DATA, &(struct rlimit){HEAP_BYTES, HEAP_BYTES}) < 0)
        return err_errno(e, errno, "setrlimit");
    /* The filter's memory is not given back: that may take a call which it forbids. */
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_KILL_PROCESS);
    if (filter == NULL ||
        seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(read), 1,
                         SCMP_A0(SCMP_CMP_EQ, (scmp_datum_t)fd, 0)) < 0 ||
        seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(write), 1,
                         SCMP_A0(SCMP_CMP_EQ, STDOUT_FILENO, 0)) < 0 ||
        seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(brk), 0) < 0 ||
        seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(exit_group), 0) < 0 ||
        seccomp_load(filter) < 0)
        return err_set(e, ERR_IO, "the system call filter cannot be loaded");
    return 0;
}
