/* command.c - see command.h. */
#include "common/linux/command.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "common/fs.h"
#include "common/mem.h"
#include "common/time_units.h"

#define READ_BYTES 65536

static char *find_program(const char *name)
{
    static const char *const dirs[] = {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin",
                                       "/usr/bin",        "/sbin",          "/bin"};
    if (name[0] == '/')
        return xstrdup(name);
    for (size_t i = 0; i < ARRAY_SIZE(dirs); i++) {
        CLEANUP(freep) char *path = xasprintf("%s/%s", dirs[i], name);
        if (access(path, X_OK) == 0)
            return STEAL(path);
    }
    return NULL;
}

/* Returns 0 or an errno. */
static int spawn(const char *path, const struct command *c, const int fds[3], pid_t *ret)
{
    static const char *const env[] = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawn_file_actions_init(&actions);
    posix_spawnattr_init(&attr);
    for (int fd = 0; fd < 3; fd++)
        posix_spawn_file_actions_adddup2(&actions, fds[fd], fd);
    posix_spawnattr_setsigmask(&attr, &none);
    posix_spawnattr_setsigdefault(&attr, &all);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    int error = posix_spawn(ret, path, &actions, &attr, (char *const *)c->argv, (char *const *)env);
    posix_spawnattr_destroy(&attr);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

/* Reads the output until the program has exited. */
static int collect(const struct command *c, pid_t pid, int output_fd, struct buf *out,
                   struct err *e)
{
    const char *name = c->argv[0];
    CLEANUP(closep) int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
    if (pidfd < 0)
        return err_errno(e, errno, "wait for %s", name);
    struct pollfd fds[] = {{c->cancel_fd, POLLIN, 0}, {output_fd, POLLIN, 0}, {pidfd, POLLIN, 0}};
    int64_t deadline_ms = (int64_t)(uv_hrtime() / MS_NS) + c->timeout_ms;
    for (;;) {
        int64_t left_ms = deadline_ms - (int64_t)(uv_hrtime() / MS_NS);
        if (left_ms <= 0)
            return err_set(e, ERR_TIMEOUT, "%s did not finish within %d ms", name, c->timeout_ms);
        if (poll(fds, ARRAY_SIZE(fds), (int)left_ms) <= 0)
            continue;
        if (fds[0].revents != 0)
            return err_set(e, ERR_CANCELED, "%s was canceled", name);
        if (fds[1].revents == 0)
            return 0;
        ssize_t n = read(output_fd, buf_reserve(out, READ_BYTES), READ_BYTES);
        if (n > 0)
            out->len += (size_t)n;
        else if (n == 0 || errno != EINTR)
            fds[1].fd = -1;
        if (out->len > c->output_bytes_max)
            return err_set(e, ERR_LIMIT, "%s printed more than %zu bytes", name,
                           c->output_bytes_max);
    }
}

static int failure(const struct command *c, int errors_fd, struct err *e)
{
    char text[200] = "";
    (void)!pread(errors_fd, text, sizeof(text) - 1, 0); /* the message is optional */
    return err_set(e, ERR_IO, "%s failed: %.*s", c->argv[0], (int)strcspn(text, "\n"), text);
}

int command_run(const struct command *c, struct buf *ret_output, struct err *e)
{
    CLEANUP(freep) char *path = find_program(c->argv[0]);
    if (path == NULL)
        return err_set(e, ERR_NOT_FOUND, "%s is not installed", c->argv[0]);
    CLEANUP(closep) int input_fd = memfd_create("stdin", MFD_CLOEXEC);
    CLEANUP(closep) int errors_fd = memfd_create("stderr", MFD_CLOEXEC);
    size_t input_bytes = c->input != NULL ? strlen(c->input) : 0;
    int ends[2];
    if (input_fd < 0 || errors_fd < 0 ||
        (input_bytes > 0 && pwrite(input_fd, c->input, input_bytes, 0) != (ssize_t)input_bytes) ||
        pipe2(ends, O_CLOEXEC) < 0)
        return err_errno(e, errno, "run %s", path);
    CLEANUP(closep) int output_fd = ends[0];
    pid_t pid = 0;
    int error = spawn(path, c, (const int[]){input_fd, ends[1], errors_fd}, &pid);
    close(ends[1]);
    if (error != 0)
        return err_errno(e, error, "run %s", path);

    ret_output->len = 0;
    int status = 0, rv = collect(c, pid, output_fd, ret_output, e);
    if (rv < 0)
        kill(pid, SIGKILL);
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    return rv == 0 && status != 0 ? failure(c, errors_fd, e) : rv;
}
