/* sandbox.c - see sandbox.h. */
#include "agent/swarm-image/sandbox/sandbox.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <iconv.h>
#include <linux/close_range.h>
#include <linux/landlock.h>
#include <poll.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "common/linux/capabilities.h"
#include "common/mem.h"

/* Room for the decoders' windows (zstd up to 128 MiB, xz) and nothing like a bomb. */
#define CHILD_MEMORY_BYTES (UINT64_C(1) << 30)
#define CHILD_FILES        1024

#define FILE_CAPABILITIES                                                                          \
    (CAPABILITY(CAP_CHOWN) | CAPABILITY(CAP_DAC_OVERRIDE) | CAPABILITY(CAP_FOWNER) |               \
     CAPABILITY(CAP_FSETID) | CAPABILITY(CAP_SETFCAP))

#if defined(__SANITIZE_ADDRESS__)
#define SANITIZED true /* the sanitizer maps terabytes, and makes calls of its own */
#else
#define SANITIZED false
#endif

static int limit(int what, uint64_t value, struct err *e)
{
    struct rlimit old, r = {.rlim_cur = value, .rlim_max = value};
    if (getrlimit((__rlimit_resource_t)what, &old) == 0 && old.rlim_max < value)
        r.rlim_cur = r.rlim_max = old.rlim_max; /* already tighter: raising needs a privilege */
    return setrlimit((__rlimit_resource_t)what, &r) < 0 ? err_errno(e, errno, "setrlimit %d", what)
                                                        : 0;
}

static bool uses_whole_libraries(enum sandbox kind)
{
    return kind == SANDBOX_FETCH || kind == SANDBOX_PROGRAM || kind == SANDBOX_SCANNER;
}

static int set_limits(enum sandbox kind, uint64_t file_bytes_max, struct err *e)
{
    if (limit(RLIMIT_CORE, 0, e) < 0 || limit(RLIMIT_NOFILE, CHILD_FILES, e) < 0 ||
        limit(RLIMIT_FSIZE, file_bytes_max, e) < 0)
        return e->code;
    if (!uses_whole_libraries(kind) && !SANITIZED) /* git maps its packs, and Go reserves much */
        return limit(RLIMIT_AS, CHILD_MEMORY_BYTES, e);
    return 0;
}

/* Makes `root` the whole world of this mount namespace. */
static int enter_root(const char *root, struct err *e)
{
    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0)
        return err_errno(e, errno, "make mounts private");
    if (mount(root, root, NULL, MS_BIND, NULL) < 0)
        return err_errno(e, errno, "bind %s", root);
    if (mount(NULL, root, NULL, MS_BIND | MS_REMOUNT | MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) < 0)
        return err_errno(e, errno, "remount %s", root);
    if (chdir(root) < 0)
        return err_errno(e, errno, "enter %s", root);
    /* puts the old root on top of the new one; unmounting it leaves the new one alone */
    if (syscall(SYS_pivot_root, ".", ".") < 0)
        return err_errno(e, errno, "pivot_root");
    if (umount2(".", MNT_DETACH) < 0)
        return err_errno(e, errno, "leave the old root");
    if (chdir("/") < 0)
        return err_errno(e, errno, "chdir /");
    return 0;
}

static int become_nobody(struct err *e)
{
    if (setgroups(0, NULL) < 0)
        return err_errno(e, errno, "drop groups");
    if (setresgid(SANDBOX_UID, SANDBOX_UID, SANDBOX_UID) < 0)
        return err_errno(e, errno, "drop group");
    if (setresuid(SANDBOX_UID, SANDBOX_UID, SANDBOX_UID) < 0)
        return err_errno(e, errno, "drop user");
    return 0;
}

/* No writing, making or removing by path, anywhere. A kernel without Landlock leaves it to the
 * user id: nobody owns nothing. */
static int forbid_writing_paths(struct err *e)
{
    struct landlock_ruleset_attr attr = {
        .handled_access_fs = LANDLOCK_ACCESS_FS_EXECUTE | LANDLOCK_ACCESS_FS_WRITE_FILE |
                             LANDLOCK_ACCESS_FS_REMOVE_DIR | LANDLOCK_ACCESS_FS_REMOVE_FILE |
                             LANDLOCK_ACCESS_FS_MAKE_CHAR | LANDLOCK_ACCESS_FS_MAKE_DIR |
                             LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_MAKE_SOCK |
                             LANDLOCK_ACCESS_FS_MAKE_FIFO | LANDLOCK_ACCESS_FS_MAKE_BLOCK |
                             LANDLOCK_ACCESS_FS_MAKE_SYM,
    };
    CLEANUP(closep)
    int fd = (int)syscall(SYS_landlock_create_ruleset, &attr, sizeof(attr), 0);
    if (fd < 0 && (errno == ENOSYS || errno == EOPNOTSUPP))
        return 0;
    if (fd < 0)
        return err_errno(e, errno, "landlock");
    if (syscall(SYS_landlock_restrict_self, fd, 0) < 0)
        return err_errno(e, errno, "landlock");
    return 0;
}

// clang-format off
#define NR(name) SCMP_SYS(name)

/* What any C program needs to live, and nothing that names a file. */
static const int calls_inflate[] = {
    NR(read), NR(write), NR(readv), NR(writev), NR(pread64), NR(lseek), NR(close), NR(fstat),
    NR(newfstatat), NR(brk), NR(mmap), NR(munmap), NR(mremap), NR(mprotect), NR(madvise),
    NR(futex), NR(exit), NR(exit_group), NR(rt_sigreturn), NR(rt_sigprocmask), NR(rt_sigaction),
    NR(clock_gettime), NR(getrandom), NR(getpid), NR(gettid), NR(tgkill), NR(poll),
    NR(ppoll), NR(restart_syscall), /* arm64 has no poll */
};

/* Added for making files. */
static const int calls_untar[] = {
    NR(openat), NR(openat2), NR(mkdirat), NR(mknodat), NR(linkat), NR(symlinkat), NR(unlinkat),
    NR(fchown), NR(fchownat), NR(fchmod), NR(fchmodat), NR(utimensat), NR(fsetxattr),
    NR(fremovexattr), NR(flistxattr), NR(ftruncate), NR(pwrite64), NR(getdents64), NR(getcwd),
    NR(fchdir), NR(dup), NR(fcntl), NR(readlinkat), NR(statx),
};

/* Added for reading them. (qsort() asks how much memory there is.) */
static const int calls_inside[] = {NR(fstatfs), NR(fgetxattr), NR(sysinfo), NR(renameat), NR(renameat2)};

/* Refused to the fetcher and to programs: they need what a resolver and a TLS library need, which
 * is much and changes with the C library, so that their filter is a list of what they have no
 * business with. */
static const int calls_refused[] = {
    NR(ptrace), NR(process_vm_readv), NR(process_vm_writev), NR(mount), NR(umount2), NR(pivot_root),
    NR(chroot), NR(unshare), NR(setns), NR(open_tree), NR(move_mount), NR(fsopen), NR(bpf),
    NR(perf_event_open), NR(userfaultfd), NR(keyctl), NR(add_key), NR(request_key),
    NR(io_uring_setup), NR(open_by_handle_at), NR(init_module), NR(finit_module), NR(kexec_load),
    NR(pidfd_getfd), NR(mknodat), NR(mknod), NR(chown), NR(fchown), NR(fchownat),
};

/* Refused to the fetcher besides. */
static const int calls_not_fetch[] = {
    NR(execve), NR(execveat), NR(kill), NR(tkill), NR(pidfd_send_signal), NR(chmod), NR(fchmod),
    NR(fchmodat),
};
// clang-format on

static int add_calls(scmp_filter_ctx ctx, uint32_t action, const int *calls, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (seccomp_rule_add(ctx, action, calls[i], 0) < 0)
            return -1;
    return 0;
}

/* Threads only, so that a limit on one process's memory is a limit on all. A filter cannot read the
 * flags of clone3(); on ENOSYS the C library uses clone(). */
static int forbid_processes(scmp_filter_ctx ctx)
{
    static const int calls[] = {NR(fork), NR(vfork), NR(clone3)};
    if (add_calls(ctx, SCMP_ACT_ERRNO(ENOSYS), calls, ARRAY_SIZE(calls)) < 0)
        return -1;
    const struct scmp_arg_cmp no_thread = {0, SCMP_CMP_MASKED_EQ, CLONE_THREAD, 0};
    return seccomp_rule_add_array(ctx, SCMP_ACT_ERRNO(EPERM), NR(clone), 1, &no_thread);
}

static int filter_calls(enum sandbox kind, struct err *e)
{
    if (SANITIZED)
        return 0;
    bool allow_list = !uses_whole_libraries(kind);
    scmp_filter_ctx ctx = seccomp_init(allow_list ? SCMP_ACT_KILL_PROCESS : SCMP_ACT_ALLOW);
    if (ctx == NULL)
        return err_set(e, ERR_IO, "seccomp_init");
    int rv = 0;
    if (allow_list)
        rv = add_calls(ctx, SCMP_ACT_ALLOW, calls_inflate, ARRAY_SIZE(calls_inflate));
    else
        rv = add_calls(ctx, SCMP_ACT_ERRNO(EPERM), calls_refused, ARRAY_SIZE(calls_refused));
    if (rv == 0 && kind == SANDBOX_FETCH)
        rv = add_calls(ctx, SCMP_ACT_ERRNO(EPERM), calls_not_fetch, ARRAY_SIZE(calls_not_fetch));
    if (rv == 0 && kind == SANDBOX_SCANNER)
        rv = forbid_processes(ctx);
    if (rv == 0 && kind == SANDBOX_INSIDE)
        rv = add_calls(ctx, SCMP_ACT_ALLOW, calls_inside, ARRAY_SIZE(calls_inside));
    if (rv == 0 && (kind == SANDBOX_UNTAR || kind == SANDBOX_INSIDE))
        rv = add_calls(ctx, SCMP_ACT_ALLOW, calls_untar, ARRAY_SIZE(calls_untar));
    if (rv == 0)
        rv = seccomp_load(ctx);
    seccomp_release(ctx);
    return rv < 0 ? err_set(e, ERR_IO, "load the system call filter: %s", strerror(-rv)) : 0;
}

/* The capability is ambient, so that the program which is executed has it. */
static int become_reader(struct err *e)
{
    const uint32_t kept = (uint32_t)CAPABILITY(CAP_DAC_READ_SEARCH);
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{kept, kept, kept}};
    if (prctl(PR_SET_KEEPCAPS, 1) < 0)
        return err_errno(e, errno, "prctl");
    if (capabilities_bound(kept, e) < 0 || become_nobody(e) < 0)
        return e->code;
    if (syscall(SYS_capset, &header, sets) < 0 ||
        prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_DAC_READ_SEARCH, 0, 0) < 0)
        return err_errno(e, errno, "keep the right to read");
    return 0;
}

static int drop_rights(enum sandbox kind, struct err *e)
{
    /* First, for it needs a capability. No bounding set matters where nothing can be executed. */
    if (kind != SANDBOX_INSIDE && capabilities_bound(0, e) < 0)
        return e->code;
    bool makes_files = kind == SANDBOX_UNTAR || kind == SANDBOX_INSIDE;
    if (makes_files)
        umask(0); /* modes are the archive's */
    else if (become_nobody(e) < 0)
        return e->code;
    return capabilities_keep(makes_files ? FILE_CAPABILITIES : 0, e);
}

static int confine(enum sandbox kind, const char *root, uint64_t file_bytes_max, struct err *e)
{
    if ((kind == SANDBOX_INFLATE || kind == SANDBOX_UNTAR) && enter_root(root, e) < 0)
        return e->code;
    if (set_limits(kind, file_bytes_max, e) < 0)
        return e->code;
    if ((kind == SANDBOX_SCANNER ? become_reader(e) : drop_rights(kind, e)) < 0)
        return e->code;
    /* after the change of credentials, which clears it */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || prctl(PR_SET_DUMPABLE, 0) < 0 ||
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return err_errno(e, errno, "prctl");
    if (kind == SANDBOX_FETCH && forbid_writing_paths(e) < 0)
        return e->code;
    return filter_calls(kind, e);
}

/* Moves the descriptors to 3, 4, ... and closes all others but stderr. */
static int place_fds(const int *fds, size_t n, struct err *e)
{
    int high[SANDBOX_FDS_MAX + 1];
    for (size_t i = 0; i < n; i++) {
        high[i] = fcntl(fds[i], F_DUPFD, SANDBOX_FIRST_FD + (int)ARRAY_SIZE(high));
        if (high[i] < 0)
            return err_errno(e, errno, "dup");
    }
    for (size_t i = 0; i < n; i++)
        if (dup2(high[i], SANDBOX_FIRST_FD + (int)i) < 0)
            return err_errno(e, errno, "dup2");
    if (close_range(SANDBOX_FIRST_FD + (unsigned)n, ~0u, 0) < 0)
        return err_errno(e, errno, "close_range");
    return 0;
}

/* Copies `fds` out of the way, for they may be stdin or stdout, which become /dev/null. */
static int leave_stdio(const int *fds, size_t n, int *ret_fds, struct err *e)
{
    for (size_t i = 0; i < n; i++)
        if ((ret_fds[i] = fcntl(fds[i], F_DUPFD, SANDBOX_FIRST_FD)) < 0)
            return err_errno(e, errno, "dup");
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0 || dup2(null, 0) < 0 || dup2(null, 1) < 0)
        return err_errno(e, errno, "open /dev/null");
    close(null);
    return 0;
}

static pid_t spawn(enum sandbox kind, const char *root, const int *fds, size_t n,
                   uint64_t file_bytes_max, int (*enter)(void *arg), int (*run)(void *arg),
                   void *arg, struct err *e)
{
    assert(n <= SANDBOX_FDS_MAX);
    /* A raw clone is a fork into new namespaces, pid included. */
    unsigned long flags = SIGCHLD;
    if (kind != SANDBOX_FETCH)
        flags |= CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS | CLONE_NEWPID |
                 CLONE_NEWCGROUP;
    if (kind == SANDBOX_PROGRAM)
        flags &= ~(unsigned long)CLONE_NEWNET;
    CLEANUP(closep) int keeper = (int)syscall(SYS_pidfd_open, getpid(), 0);
    pid_t pid = keeper < 0 ? -1 : (pid_t)syscall(SYS_clone, flags, NULL, NULL, NULL, 0);
    if (pid < 0)
        return err_errno(e, errno, "start a sandboxed child");
    if (pid > 0)
        return pid;
    struct err child_e = {0};
    int kept[SANDBOX_FDS_MAX + 1];
    int rv = leave_stdio(fds, n, kept, &child_e);
    if (rv == 0 && enter != NULL) {
        /* Entering takes time, and no signal tells of a keeper that was killed before. */
        if ((kept[n++] = enter(arg)) < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 ||
            poll(&(struct pollfd){.fd = keeper, .events = POLLIN}, 1, 0) != 0)
            _exit(125);
    }
    if (rv < 0 || place_fds(kept, n, &child_e) < 0 ||
        confine(kind, root, file_bytes_max, &child_e) < 0) {
        dprintf(STDERR_FILENO, "swarm-image: sandbox: %s\n", child_e.msg);
        _exit(125);
    }
    _exit(run(arg));
}

pid_t sandbox_spawn(enum sandbox kind, const char *root, const int *fds, size_t n,
                    uint64_t file_bytes_max, int (*run)(void *arg), void *arg, struct err *e)
{
    return spawn(kind, root, fds, n, file_bytes_max, NULL, run, arg, e);
}

pid_t sandbox_spawn_inside(const int *fds, size_t n, uint64_t file_bytes_max,
                           int (*enter)(void *arg), int (*run)(void *arg), void *arg, struct err *e)
{
    return spawn(SANDBOX_INSIDE, NULL, fds, n, file_bytes_max, enter, run, arg, e);
}

pid_t sandbox_spawn_program(const int *fds, size_t n, uint64_t file_bytes_max,
                            int (*enter)(void *arg), int (*run)(void *arg), void *arg,
                            struct err *e)
{
    return spawn(SANDBOX_PROGRAM, NULL, fds, n, file_bytes_max, enter, run, arg, e);
}

pid_t sandbox_spawn_scanner(const int *fds, size_t n, uint64_t file_bytes_max,
                            int (*enter)(void *arg), int (*run)(void *arg), void *arg,
                            struct err *e)
{
    return spawn(SANDBOX_SCANNER, NULL, fds, n, file_bytes_max, enter, run, arg, e);
}

void sandbox_load_host_files(void)
{
    iconv_t cd = iconv_open("UTF-8", "ANSI_X3.4-1968");
    if (cd != (iconv_t)-1)
        iconv_close(cd);
    tzset();
}
