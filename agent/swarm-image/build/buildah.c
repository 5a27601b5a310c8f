/* buildah.c - see buildah.h. */
#include "agent/swarm-image/build/buildah.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/utf8.h"

#define PROGRAM        "/usr/bin/buildah"
#define LINE_BYTES_MAX 16384

int buildah_check(struct err *e)
{
    return access(PROGRAM, X_OK) == 0
               ? 0
               : err_set(e, ERR_UNIMPLEMENTED,
                         "building requires buildah, which is not installed on this host: apt-get "
                         "install buildah; or build elsewhere, then push or load");
}

static void become(const struct job *job, const json_t *words, int out)
{
    static const char *const first[] = {"buildah", "--root=" BUILDAH_HOME "/storage",
                                        "--runroot=" BUILDAH_HOME "/run",
                                        "--storage-driver=overlay"};
    static const char *const env[] = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" BUILDAH_HOME,
                                      "TMPDIR=" BUILDAH_HOME, NULL};
    const char **argv = xcalloc(ARRAY_SIZE(first) + json_array_size(words) + 1, sizeof(*argv));
    memcpy(argv, first, sizeof(first));
    for (size_t i = 0; i < json_array_size(words); i++)
        argv[ARRAY_SIZE(first) + i] = json_string_value(json_array_get(words, i));
    int null = open("/dev/null", O_RDONLY);
    signal(SIGPIPE, SIG_DFL);
    if (dup2(out, STDOUT_FILENO) >= 0 && dup2(out, STDERR_FILENO) >= 0 &&
        dup2(null, STDIN_FILENO) >= 0 && close_range(3, ~0u, 0) == 0 &&
        prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && setsid() >= 0 &&
        mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
        mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) == 0 &&
        mount(job->tmp, BUILDAH_HOME, NULL, MS_BIND, NULL) == 0 && chdir(BUILDAH_HOME) == 0)
        execve(PROGRAM, (char *const *)argv, (char *const *)env);
    dprintf(STDERR_FILENO, "start " PROGRAM ": %s\n", strerror(errno));
    _exit(125);
}

/* Returns the last line, the caller's. */
static char *listen_to(int fd, void (*on_line)(void *arg, const char *line), void *arg)
{
    char piece[LINE_BYTES_MAX], *last = xstrdup("");
    FILE *said = fdopen(fd, "r");
    while (said != NULL && fgets(piece, sizeof(piece), said) != NULL) {
        char *line = utf8_mend(piece);
        if (on_line != NULL)
            on_line(arg, line);
        if (line[0] != '\n') {
            free(last);
            last = STEAL(line);
        }
        free(line);
    }
    if (said != NULL)
        (void)fclose(said);
    last[strcspn(last, "\n")] = '\0';
    return last;
}

int buildah_run(const struct job *job, const json_t *words, bool has_network,
                void (*on_line)(void *arg, const char *line), void *arg, struct err *e)
{
    int ends[2], status = -1;
    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_errno(e, errno, "pipe");
    unsigned long flags = SIGCHLD | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWIPC | CLONE_NEWUTS |
                          (has_network ? 0 : CLONE_NEWNET);
    pid_t pid = (pid_t)syscall(SYS_clone, flags, NULL, NULL, NULL, 0);
    if (pid == 0)
        become(job, words, ends[1]);
    int rv = pid < 0 ? err_errno(e, errno, "start buildah") : 0;
    close(ends[1]);
    CLEANUP(freep) char *last = listen_to(ends[0], on_line, arg);
    while (rv == 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (rv < 0 || status == 0)
        return rv;
    return err_set(e, ERR_UNKNOWN, "%s",
                   strncmp(last, "Error: ", 7) == 0 ? last + 7
                   : last[0] != '\0'                ? last
                                                    : "buildah failed without an error message");
}
