/* command.c - see command.h. */
#include "common/linux/command.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/fs.h"
#include "common/linux/spawn.h"
#include "common/mem.h"

#define READ_BYTES  65536
#define SYSTEM_DIRS "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

/* Reads the output until the program has exited. */
static int collect(const struct command *c, pid_t pid, int output_fd, struct buf *out,
                   struct err *e)
{
    const char *name = c->argv[0];
    CLEANUP(closep) int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
    if (pidfd < 0)
        return err_errno(e, errno, "wait for %s", name);
    struct pollfd fds[] = {{c->cancel_fd, POLLIN, 0}, {output_fd, POLLIN, 0}, {pidfd, POLLIN, 0}};
    int64_t deadline_ms = (int64_t)time_monotonic_ms() + c->timeout_ms;
    for (;;) {
        int64_t left_ms = deadline_ms - (int64_t)time_monotonic_ms();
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
    char text[800] = "";
    (void)!pread(errors_fd, text, sizeof(text) - 1, 0); /* the message is optional */
    return err_set(e, ERR_IO, "%s failed: %.*s", c->argv[0], (int)strcspn(text, "\n"), text);
}

int command_run(const struct command *c, struct buf *ret_output, struct err *e)
{
    return command_run_in(c, (const char *[]){SPAWN_SYSTEM_PATH, "LC_ALL=C", NULL}, ret_output, e);
}

int command_run_in(const struct command *c, const char *const *env, struct buf *ret_output,
                   struct err *e)
{
    CLEANUP(freep)
    char *path = c->argv[0][0] == '/' ? xstrdup(c->argv[0]) : spawn_find(c->argv[0], SYSTEM_DIRS);
    if (path == NULL)
        return err_set(e, ERR_NOT_FOUND, "%s is not installed", c->argv[0]);
    CLEANUP(closep) int errors_fd = memfd_create("stderr", MFD_CLOEXEC);
    CLEANUP(closep) int output_fd = -1;
    const struct spawn s = {.argv = c->argv,
                            .program = path,
                            .env = env,
                            SPAWN_FDS(SPAWN_INPUT, SPAWN_PIPE, errors_fd),
                            .input = c->input,
                            .input_bytes = c->input != NULL ? strlen(c->input) : 0,
                            .ret_pipe = &output_fd};
    pid_t pid = errors_fd < 0 ? -1 : spawn_start(&s);
    if (pid < 0)
        return err_errno(e, errno, "run %s", path);

    ret_output->len = 0;
    int rv = collect(c, pid, output_fd, ret_output, e);
    if (rv < 0)
        kill(pid, SIGKILL);
    int status = spawn_wait(pid);
    return rv == 0 && status != 0 ? failure(c, errors_fd, e) : rv;
}
