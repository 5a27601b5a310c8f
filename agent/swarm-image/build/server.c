/* server.c - `swarm-image build`: forks a process for each file operation of swarm-build.
 *
 * Loading this program's libraries takes longer than most steps of a build, so it is done once.
 * Descriptor 3 is a SOCK_SEQPACKET socket. A message is an operation's name, with descriptors:
 *
 *     a socket   the job (job.h) until its end, then the answer (out.h)
 *     a pipe     the operation is killed when its other end is closed
 *     a socket   optional; becomes descriptor 0 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/sandbox/sandbox.h"
#include "agent/swarm-image/build/operations.h"
#include "agent/swarm-image/commands/verbs.h"
#include "agent/swarm-image/job/out.h"
#include "common/fs.h"
#include "common/mem.h"

enum { FD_JOB, FD_CANCEL, FD_STREAM, FDS_MAX };

struct request {
    char name[32];
    int fds[FDS_MAX]; /* -1: not sent */
};

static const struct {
    const char *name;
    int (*run)(struct job *job, struct err *e);
} operations[] = {
    {"context", operation_context},   {"ignore", operation_ignore},
    {"download", operation_download}, {"clone", operation_clone},
    {"checksum", operation_checksum}, {"copy", operation_copy},
    {"mkdir", operation_mkdir},       {"commit", operation_commit},
    {"publish", operation_publish},   {"export", operation_export},
};

const char *operation_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

/* False: swarm-build has closed its end. */
static bool receive(struct request *ret)
{
    union {
        char bytes[CMSG_SPACE(sizeof(ret->fds))];
        struct cmsghdr align;
    } control;
    *ret = (struct request){.fds = {-1, -1, -1}};
    struct iovec iov = {.iov_base = ret->name, .iov_len = sizeof(ret->name) - 1};
    struct msghdr msg = {.msg_iov = &iov,
                         .msg_iovlen = 1,
                         .msg_control = control.bytes,
                         .msg_controllen = CMSG_LEN(sizeof(ret->fds))};
    ssize_t n;
    do {
        n = recvmsg(JOB_FD, &msg, MSG_CMSG_CLOEXEC);
    } while (n < 0 && errno == EINTR);
    const struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&msg) : NULL;
    if (c != NULL && c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_RIGHTS)
        memcpy(ret->fds, CMSG_DATA(c), c->cmsg_len - CMSG_LEN(0));
    return n > 0;
}

/* The kernel sends the signal, so this works whatever the process is waiting for, and also if
 * swarm-build itself is killed. */
static bool die_with(int pipe_fd)
{
    return fcntl(pipe_fd, F_SETOWN, getpid()) == 0 && fcntl(pipe_fd, F_SETSIG, SIGKILL) == 0 &&
           fcntl(pipe_fd, F_SETFL, O_ASYNC) == 0 &&
           poll(&(struct pollfd){.fd = pipe_fd, .events = POLLIN}, 1, 0) == 0;
}

static int run_operation(const char *name, struct err *e)
{
    struct job job;
    size_t i = 0;
    while (i < ARRAY_SIZE(operations) && strcmp(operations[i].name, name) != 0)
        i++;
    if (i == ARRAY_SIZE(operations))
        return err_set(e, ERR_UNIMPLEMENTED, "swarm-image has no operation \"%s\"; restart swarmd",
                       name);
    if (job_read(&job, STDOUT_FILENO, e) < 0)
        return e->code;
    int rv = fs_mkdirs(job.tmp, 0700, e) < 0 ? e->code : operations[i].run(&job, e);
    job_done(&job);
    return rv;
}

/* In the forked process; returns its exit code. */
static int answer(const struct request *r)
{
    struct err e = {0};
    close(JOB_FD);
    (void)signal(SIGCHLD, SIG_DFL);
    if (!die_with(r->fds[FD_CANCEL]) || dup2(r->fds[FD_JOB], STDOUT_FILENO) < 0 ||
        (r->fds[FD_STREAM] >= 0 && dup2(r->fds[FD_STREAM], STDIN_FILENO) < 0))
        return 1;
    if (run_operation(r->name, &e) == 0)
        return 0;
    out_error(&e);
    return 1;
}

int verb_build(void)
{
    struct request r;
    (void)signal(SIGCHLD, SIG_IGN); /* an operation's end is the end of its socket */
    (void)digest_of("", 0);         /* OpenSSL reads its files now, and not in a sandbox */
    sandbox_load_host_files();
    while (receive(&r)) {
        if (fork() == 0)
            _exit(answer(&r));
        for (size_t i = 0; i < FDS_MAX; i++)
            closep(&r.fds[i]);
    }
    return 0;
}
