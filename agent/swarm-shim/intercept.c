/* intercept.c - see intercept.h. */
#include "agent/swarm-shim/intercept.h"

#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "agent/swarm-shim/intercept_worker.h"
#include "agent/swarm-shim/libc/sys.h"
#include "agent/swarm-shim/libc/text.h"
#include "agent/swarm-shim/shim.h"

#if defined(__x86_64__)
#define NATIVE_ARCH AUDIT_ARCH_X86_64
#define NR_MKNOD    SYS_mknod
#elif defined(__aarch64__)
#define NATIVE_ARCH AUDIT_ARCH_AARCH64
#define NR_MKNOD    SYS_mknodat /* the only one there is */
#else
#define NATIVE_ARCH 0 /* matches no call: nothing is intercepted */
#define NR_MKNOD    SYS_mknodat
#endif

#define LOAD(member) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, member))

#define IF_EQUAL(value, then, otherwise) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, then, otherwise)
#define SOCKET_TYPE_MASK                 0xf /* without SOCK_CLOEXEC and SOCK_NONBLOCK */

static uint32_t verdict(const struct plan *plan, uint32_t flag)
{
    return (plan->flags & flag) != 0 ? SECCOMP_RET_USER_NOTIF : SECCOMP_RET_ALLOW;
}

/* The strictest verdict of all filters counts, so a profile that denies a call still does. */
static int load_filter(const struct plan *plan)
{
    // clang-format off
    struct sock_filter code[] = {
        /*  0 */ LOAD(arch),
        /*  1 */ IF_EQUAL(NATIVE_ARCH, 0, 19),
        /*  2 */ LOAD(nr),
        /*  3 */ IF_EQUAL(SYS_socket, 0, 8),
        /*  4 */ LOAD(args[0]),
        /*  5 */ IF_EQUAL(AF_PACKET, 5, 0),
        /*  6 */ IF_EQUAL(AF_INET, 1, 0),
        /*  7 */ IF_EQUAL(AF_INET6, 0, 13),
        /*  8 */ LOAD(args[1]),
        /*  9 */ BPF_STMT(BPF_ALU | BPF_AND | BPF_K, SOCKET_TYPE_MASK),
        /* 10 */ IF_EQUAL(SOCK_RAW, 0, 10),
        /* 11 */ BPF_STMT(BPF_RET | BPF_K, verdict(plan, PLAN_RAW_SOCKETS)),
        /* 12 */ IF_EQUAL(SYS_mknodat, 0, 2),
        /* 13 */ LOAD(args[2]),
        /* 14 */ BPF_STMT(BPF_JMP | BPF_JA, 2),
        /* 15 */ IF_EQUAL(NR_MKNOD, 0, 5),
        /* 16 */ LOAD(args[1]),
        /* 17 */ BPF_STMT(BPF_ALU | BPF_AND | BPF_K, S_IFMT),
        /* 18 */ IF_EQUAL(S_IFCHR, 1, 0),
        /* 19 */ IF_EQUAL(S_IFBLK, 0, 1),
        /* 20 */ BPF_STMT(BPF_RET | BPF_K, verdict(plan, PLAN_MKNOD)),
        /* 21 */ BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    // clang-format on
    struct sock_fprog program = {.len = sizeof(code) / sizeof(code[0]), .filter = code};
    /* A signal must not restart a call that is already being carried out. */
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                        SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV,
                        &program);
}

void intercept_load(const struct plan *plan, int sync)
{
    int listener = (plan->flags & PLAN_INTERCEPT_ANY) != 0 ? load_filter(plan) : -1;
    if (listener < 0)
        return;
    report_send(sync, REPORT_LISTENER, 0, listener);
    close(listener);
}

void intercept_begin(struct shim *s)
{
    char path[48];
    struct text t;
    struct stat st;
    text_init(&t, path, sizeof(path));
    text_str(&t, "/proc/");
    text_i64(&t, s->status.pid);
    text_str(&t, "/ns/user");
    if ((s->plan->flags & PLAN_INTERCEPT_ANY) != 0 && stat(path, &st) == 0)
        s->intercept.userns = st.st_ino;
}

int intercept_receive_report(struct intercept_server *m, int sync, struct report *ret, int *ret_fd)
{
    int rv = report_receive(sync, ret, ret_fd);
    if (rv <= 0 || ret->kind != REPORT_LISTENER)
        return rv;
    if (*ret_fd >= 0 && m->count < INTERCEPT_LISTENERS_MAX)
        m->listeners[m->count++] = *ret_fd;
    else
        shim_close(ret_fd); /* that process gets ENOSYS for these calls */
    return report_receive(sync, ret, ret_fd);
}

nfds_t intercept_watch(const struct intercept_server *m, struct pollfd *fds)
{
    if (m->worker != 0)
        return 0;
    for (uint32_t i = 0; i < m->count; i++)
        fds[i] = (struct pollfd){.fd = m->listeners[i], .events = POLLIN};
    return m->count;
}

/* `result` is 0, an errno value, or INTERCEPT_LEAVE_TO_KERNEL. */
static void answer(const struct intercept_server *m, int result)
{
    struct seccomp_notif_resp response = {.id = m->request_id};
    if (result == INTERCEPT_LEAVE_TO_KERNEL)
        response.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
    else
        response.error = -result;
    /* It fails only if the caller was killed, or if the worker has answered with a socket. */
    (void)syscall(SYS_ioctl, m->request_fd, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

/* A path may cross a file system that does not answer, so a child does the work. It runs in the
 * container's cgroups, which pay for it and end it with the container. */
static void start_worker(struct shim *s, int listener)
{
    struct intercept_server *m = &s->intercept;
    struct seccomp_notif request = {0};
    struct clone_args args = {.exit_signal = SIGCHLD};
    if (syscall(SYS_ioctl, listener, SECCOMP_IOCTL_NOTIF_RECV, &request) < 0)
        return; /* the caller was interrupted */
    m->request_fd = listener;
    m->request_id = request.id;
    if (s->cgroup_fd >= 0) {
        args.flags = (unsigned long long)CLONE_INTO_CGROUP;
        args.cgroup = (unsigned)s->cgroup_fd;
    }
    pid_t pid = (pid_t)sys_clone3(&args);
    if (pid == 0)
        _exit(intercept_worker_run(s, listener, &request));
    if (pid < 0)
        answer(m, errno);
    else
        m->worker = pid;
}

void intercept_turn(struct shim *s, const struct pollfd *fds, nfds_t n)
{
    struct intercept_server *m = &s->intercept;
    for (nfds_t k = 0; k < n; k++) {
        uint32_t i = (uint32_t)((m->next + k) % n);
        if ((fds[i].revents & POLLIN) != 0) {
            m->next = i + 1;
            start_worker(s, fds[i].fd);
            break;
        }
    }
    /* Backwards, because the last listener moves into the place of one that has no process left. */
    for (nfds_t i = n; i-- > 0;) {
        if ((fds[i].revents & POLLIN) != 0 || (fds[i].revents & POLLHUP) == 0)
            continue;
        close(m->listeners[i]);
        m->listeners[i] = m->listeners[--m->count];
    }
}

bool intercept_on_exit(struct intercept_server *m, pid_t pid, int wait_status)
{
    if (pid != m->worker)
        return false;
    m->worker = 0;
    answer(m, WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : EIO);
    return true;
}
