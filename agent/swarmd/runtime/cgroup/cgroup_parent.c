/* cgroup_parent.c - see cgroup_parent.h. */
#include "agent/swarmd/runtime/cgroup/cgroup_parent.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/text/path.h"

#define SLICE ".slice"

static bool is_slice(const char *parent)
{
    size_t n = parent != NULL ? strlen(parent) : 0;
    return n > strlen(SLICE) && strcmp(parent + n - strlen(SLICE), SLICE) == 0 &&
           strchr(parent, '/') == NULL;
}

/* Each dash in the name is a level; "-.slice" is the root. */
static char *slice_path(const char *slice, const char *id)
{
    struct buf path = {0};
    if (strcmp(slice, "-" SLICE) != 0) {
        for (const char *dash = strchr(slice + 1, '-'); dash != NULL; dash = strchr(dash + 1, '-'))
            buf_addf(&path, "/%.*s" SLICE, (int)(dash - slice), slice);
        buf_addf(&path, "/%s", slice);
    }
    buf_addf(&path, "/swarm/%s", id);
    return buf_steal_str(&path);
}

char *cgroup_parent_path(const char *base, const char *parent, const char *id)
{
    if (parent == NULL)
        return xasprintf("%s/%s", base, id);
    if (is_slice(parent))
        return slice_path(parent, id);
    CLEANUP(freep) char *below = xasprintf("%s/%s", parent, id);
    CLEANUP(freep) char *clean = path_clean(below); /* no ".." leaves `base` */
    return xasprintf("%s%s", parent[0] == '/' ? "" : base, clean);
}

static int spawn_systemctl(const char *slice, pid_t *ret)
{
    const char *const argv[] = {"systemctl", "--no-ask-password", "start", "--", slice, NULL};
    char *const env[] = {NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    sigset_t none;
    sigemptyset(&none);
    posix_spawn_file_actions_init(&actions);
    posix_spawnattr_init(&attr);
    for (int fd = 0; fd < 3; fd++)
        posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", O_RDWR, 0);
    posix_spawnattr_setsigmask(&attr, &none);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK);
    int rv = posix_spawnp(ret, argv[0], &actions, &attr, (char *const *)argv, env);
    posix_spawnattr_destroy(&attr);
    posix_spawn_file_actions_destroy(&actions);
    return rv;
}

/* A slice has no process to wait for, and systemctl has a timeout of its own for systemd. */
int cgroup_parent_start(const char *parent, struct err *e)
{
    pid_t pid = 0;
    int status = -1;
    if (!is_slice(parent) || access("/run/systemd/system", F_OK) < 0) /* sd_booted(3) */
        return 0;
    int error = spawn_systemctl(parent, &pid);
    while (error == 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (status == 0)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "cannot start the cgroup parent %s: run `systemctl start %s` to see why", parent,
                   parent);
}
