/* doctor_offline.c - see doctor_offline.h. */
#include "cli/system/doctor_offline.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define OUTPUT_BYTES_MAX ((size_t)1 << 20)

/* Beside this program in a build directory, and in ../sbin when it is installed. */
static char *find_swarmd(void)
{
    static const char *const places[] = {"swarmd", "../sbin/swarmd"};
    CLEANUP(freep) char *self = realpath("/proc/self/exe", NULL);
    for (size_t i = 0; self != NULL && i < ARRAY_SIZE(places); i++) {
        CLEANUP(freep)
        char *path = xasprintf("%.*s/%s", (int)(strrchr(self, '/') - self), self, places[i]);
        if (access(path, X_OK) == 0)
            return STEAL(path);
    }
    return NULL;
}

static int run(char *program, struct buf *ret_output, struct err *e)
{
    char *const argv[] = {program, "--doctor", NULL};
    posix_spawn_file_actions_t actions;
    int ends[2], status = -1;
    pid_t pid;
    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_errno(e, errno, "create a pipe");
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    int failure = posix_spawn(&pid, program, &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    close(ends[1]);
    int rv = failure != 0 ? err_errno(e, failure, "run %s", program)
                          : fs_read_fd(ends[0], OUTPUT_BYTES_MAX, ret_output, e);
    close(ends[0]);
    while (failure == 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    return rv < 0 || status == 0 ? rv : err_set(e, ERR_IO, "%s --doctor failed", program);
}

int doctor_offline(json_t **ret, struct err *e)
{
    CLEANUP(freep) char *program = find_swarmd();
    CLEANUP(buf_done) struct buf output = {0};
    if (program == NULL)
        return err_set(e, ERR_NOT_FOUND, "swarmd is not installed with this program");
    if (geteuid() != 0)
        return err_set(e, ERR_DENIED, "this check requires root");
    if (run(program, &output, e) < 0)
        return e->code;
    *ret = json_parse(buf_str(&output), output.len, e);
    return *ret != NULL ? 0 : err_wrap(e, "read the output of %s --doctor", program);
}
