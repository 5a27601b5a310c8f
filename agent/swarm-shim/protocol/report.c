/* report.c - see report.h. */
#include "agent/swarm-shim/protocol/report.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/swarm-shim/libc/text.h"

union one_fd {
    struct cmsghdr align;
    char bytes[CMSG_SPACE(sizeof(int))];
};

static void send_report(int sync, const struct report *r, int fd)
{
    struct iovec iov = {.iov_base = (void *)(uintptr_t)r, .iov_len = sizeof(*r)};
    union one_fd control;
    memset(&control, 0, sizeof(control));
    struct msghdr msg = {.msg_iov = &iov, .msg_iovlen = 1};
    if (fd >= 0) {
        msg.msg_control = &control;
        msg.msg_controllen = sizeof(control);
        struct cmsghdr *c = CMSG_FIRSTHDR(&msg);
        c->cmsg_level = SOL_SOCKET;
        c->cmsg_type = SCM_RIGHTS;
        c->cmsg_len = CMSG_LEN(sizeof(int));
        memcpy(CMSG_DATA(c), &fd, sizeof(fd));
    }
    /* If the shim has gone, nobody is left to hear; the next report_wait() ends us. */
    (void)!sendmsg(sync, &msg, MSG_NOSIGNAL);
}

void report_send(int sync, enum report_kind kind, pid_t pid, int fd)
{
    struct report r = {.kind = kind, .pid = pid};
    send_report(sync, &r, fd);
}

void report_fail(int sync, const char *verb, const char *object)
{
    struct report r = {.kind = REPORT_FAILED, .error = errno};
    struct text t;
    text_init(&t, r.what, sizeof(r.what));
    text_str(&t, verb);
    if (object != NULL && object[0] != '\0') {
        text_str(&t, " ");
        text_str(&t, object);
    }
    send_report(sync, &r, -1);
    /* A container's own filter may refuse even this, and musl's _exit() would try for ever. */
    (void)syscall(SYS_exit_group, r.error == ENOENT ? 127 : 126);
    __builtin_trap();
}

void report_wait(int sync)
{
    char byte;
    ssize_t n;
    do {
        n = read(sync, &byte, 1);
    } while (n < 0 && errno == EINTR);
    if (n != 1)
        _exit(126);
}

int report_receive(int sync, struct report *ret, int *ret_fd)
{
    struct iovec iov = {.iov_base = ret, .iov_len = sizeof(*ret)};
    union one_fd control;
    struct msghdr msg = {.msg_iov = &iov,
                         .msg_iovlen = 1,
                         .msg_control = &control,
                         .msg_controllen = sizeof(control)};
    *ret_fd = -1;
    ssize_t n = recvmsg(sync, &msg, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (n < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : -1;
    if (n != (ssize_t)sizeof(*ret))
        return -1;
    ret->what[sizeof(ret->what) - 1] = '\0';
    struct cmsghdr *c = CMSG_FIRSTHDR(&msg);
    if (c != NULL && c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_RIGHTS)
        memcpy(ret_fd, CMSG_DATA(c), sizeof(*ret_fd));
    return 1;
}
