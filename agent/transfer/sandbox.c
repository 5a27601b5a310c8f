/* sandbox.c - see sandbox.h. */
#include "agent/transfer/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/linux/capabilities.h"
#include "common/mem.h"

#define NAMESPACES       (CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS | CLONE_NEWPID)
#define SIGNAL_EXIT_BASE 128

/* For rsync, tar, its decompressors, sh and cat. Any other call fails with ENOSYS, on which the C
 * library falls back to an older one. Names that this architecture lacks are skipped. */
static const char allowed_calls[] =
    "access alarm arch_prctl brk chdir chmod chown clock_getres clock_gettime clock_nanosleep "
    "close "
    "close_range copy_file_range creat dup dup2 dup3 execve exit exit_group faccessat faccessat2 "
    "fadvise64 fallocate fchdir fchmod fchmodat fchmodat2 fchown fchownat fcntl fdatasync "
    "fgetxattr "
    "flistxattr fork fremovexattr fsetxattr fstat fstatfs fsync ftruncate futex getcwd getdents64 "
    "getegid geteuid getgid getgroups getpgid getpgrp getpid getppid getrandom getrlimit "
    "getsockopt "
    "gettid gettimeofday getuid getxattr kill lchown lgetxattr link linkat listxattr llistxattr "
    "lremovexattr lseek lsetxattr lstat mkdir mkdirat mknod mknodat mmap mprotect mremap munmap "
    "nanosleep newfstatat open openat openat2 pipe pipe2 poll ppoll pread64 prlimit64 pselect6 "
    "pwrite64 read readlink readlinkat readv removexattr rename renameat renameat2 restart_syscall "
    "rmdir rseq rt_sigaction rt_sigprocmask rt_sigreturn rt_sigsuspend sched_getaffinity "
    "sched_yield select set_robust_list set_tid_address setxattr shutdown sigaltstack socketpair "
    "stat statfs statx symlink symlinkat sysinfo tgkill time umask uname unlink unlinkat utime "
    "utimensat utimes vfork wait4 waitid write writev";

static int bind_mount(const char *from, const char *to, unsigned long flags, struct err *e)
{
    if (mount(from, to, NULL, MS_BIND, NULL) < 0 ||
        mount(NULL, to, NULL, MS_BIND | MS_REMOUNT | MS_NOSUID | flags, NULL) < 0)
        return err_errno(e, errno, "mount %s", from);
    return 0;
}

/* `path` is a directory of the host's root, or a link into /usr, or missing. */
static int add_programs(const char *path, struct err *e)
{
    char target[PATH_MAX];
    ssize_t n = readlink(path, target, sizeof(target) - 1);
    if (n < 0 && errno == ENOENT)
        return 0;
    if (n >= 0) {
        target[n] = '\0';
        return symlink(target, path + 1) < 0 ? err_errno(e, errno, "link %s", path) : 0;
    }
    if (mkdir(path + 1, 0755) < 0)
        return err_errno(e, errno, "make %s", path);
    return bind_mount(path, path + 1, MS_RDONLY | MS_NODEV, e);
}

/* The C library needs /proc/self/fd to change a mode without following links, and sh /dev/null. */
static int add_what_programs_need(struct err *e)
{
    static const char *const dirs[] = {"/usr", "/bin", "/lib", "/lib64"};
    for (size_t i = 0; i < ARRAY_SIZE(dirs); i++)
        if (add_programs(dirs[i], e) < 0)
            return e->code;
    if (mkdir("proc", 0755) < 0 ||
        mount("proc", "proc", "proc", MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, "subset=pid") <
            0)
        return err_errno(e, errno, "mount /proc");
    if (mkdir("dev", 0755) < 0 || mknod("dev/null", S_IFREG | 0600, 0) < 0)
        return err_errno(e, errno, "create /dev/null");
    return bind_mount("/dev/null", "dev/null", MS_RDONLY | MS_NOEXEC, e);
}

/* The new root is a tmpfs that covers the volume's directory, in this mount namespace alone. */
static int enter_root(const struct sandbox *s, struct err *e)
{
    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0)
        return err_errno(e, errno, "make mounts private");
    CLEANUP(closep) int volume = open(s->dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (volume < 0)
        return err_errno(e, errno, "open %s", s->dir);
    CLEANUP(freep) char *source = xasprintf("/proc/self/fd/%d", volume);
    if (mount("sandbox", s->dir, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=755") < 0 ||
        chdir(s->dir) < 0 || mkdir("." SANDBOX_VOLUME, 0755) < 0)
        return err_errno(e, errno, "create a root directory");
    if (bind_mount(source, "." SANDBOX_VOLUME,
                   MS_NODEV | MS_NOEXEC | (s->is_writable ? 0 : MS_RDONLY), e) < 0 ||
        (s->argv != NULL && add_what_programs_need(e) < 0))
        return e->code;
    if (mount(NULL, ".", NULL, MS_BIND | MS_REMOUNT | MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC,
              NULL) < 0 ||
        syscall(SYS_pivot_root, ".", ".") < 0 || umount2(".", MNT_DETACH) < 0 ||
        chdir(SANDBOX_VOLUME) < 0)
        return err_errno(e, errno, "enter the root");
    return 0;
}

/* CAP_SYS_ADMIN is for trusted.* attributes; the system call filter leaves it no other use. */
static int drop_capabilities(const struct sandbox *s, struct err *e)
{
    uint64_t kept = CAPABILITY(CAP_DAC_OVERRIDE) | CAPABILITY(CAP_SYS_ADMIN);
    if (s->is_writable)
        kept |= CAPABILITY(CAP_CHOWN) | CAPABILITY(CAP_FOWNER) | CAPABILITY(CAP_FSETID) |
                CAPABILITY(CAP_SETFCAP) | CAPABILITY(CAP_MKNOD);
    return capabilities_bound(kept, e) < 0 ? e->code : capabilities_keep(kept, e);
}

static int filter_calls(struct err *e)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(ENOSYS));
    if (filter == NULL)
        return err_set(e, ERR_IO, "create a system call filter");
    const struct scmp_arg_cmp without_namespaces = {.arg = 0,
                                                    .op = SCMP_CMP_MASKED_EQ,
                                                    .datum_a = NAMESPACES | CLONE_NEWUSER |
                                                               CLONE_NEWCGROUP,
                                                    .datum_b = 0};
    int rv =
        seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, SCMP_SYS(clone), 1, &without_namespaces);
    for (const char *at = allowed_calls; rv == 0 && *at != '\0'; at += strspn(at, " ")) {
        CLEANUP(freep) char *name = xstrndup(at, strcspn(at, " "));
        int number = seccomp_syscall_resolve_name(name);
        if (number >= 0)
            rv = seccomp_rule_add(filter, SCMP_ACT_ALLOW, number, 0);
        at += strlen(name);
    }
    if (rv == 0)
        rv = seccomp_load(filter); /* sets no_new_privs, too */
    seccomp_release(filter);
    return rv < 0 ? err_errno(e, -rv, "load the system call filter") : 0;
}

static int confine(const struct sandbox *s, int parent_pidfd, struct err *e)
{
    /* A process group of its own: a signal to the group would cross the pid namespace. */
    if (setsid() < 0)
        return err_errno(e, errno, "setsid");
    if (enter_root(s, e) < 0 || drop_capabilities(s, e) < 0)
        return e->code;
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 ||
        poll(&(struct pollfd){.fd = parent_pidfd, .events = POLLIN}, 1, 0) != 0)
        return err_set(e, ERR_CANCELED, "the parent has ended");
    close(parent_pidfd);
    return filter_calls(e);
}

static int execute(const char *const *argv)
{
    static const char *const dirs[] = {"/usr/bin", "/bin"};
    static const char *const env[] = {"PATH=/usr/bin:/bin", "LC_ALL=C", NULL};
    for (size_t i = 0; i < ARRAY_SIZE(dirs); i++) {
        CLEANUP(freep) char *path = xasprintf("%s/%s", dirs[i], argv[0]);
        execve(path, (char *const *)argv, (char *const *)env);
    }
    dprintf(STDERR_FILENO, "cannot run %s: %s: install the package %s\n", argv[0], strerror(errno),
            argv[0]);
    return SANDBOX_FAILED;
}

pid_t sandbox_start(const struct sandbox *s, struct err *e)
{
    CLEANUP(closep) int self = (int)syscall(SYS_pidfd_open, getpid(), 0);
    pid_t pid =
        self < 0 ? -1 : (pid_t)syscall(SYS_clone, NAMESPACES | SIGCHLD, NULL, NULL, NULL, 0);
    if (pid != 0)
        return pid > 0 ? pid : err_errno(e, errno, "start a sandbox");
    if (confine(s, self, e) < 0) {
        dprintf(STDERR_FILENO, "sandbox: %s\n", e->msg);
        _exit(SANDBOX_FAILED);
    }
    int code = s->run != NULL ? s->run(s->arg) : 0;
    _exit(code == 0 && s->argv != NULL ? execute(s->argv) : code);
}

int sandbox_wait(pid_t pid)
{
    int status = 0;
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return SANDBOX_FAILED;
    return WIFEXITED(status) ? WEXITSTATUS(status) : SIGNAL_EXIT_BASE + WTERMSIG(status);
}
