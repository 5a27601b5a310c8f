/* child.c - see child.h. */
#include "agent/swarm-shim/child.h"

#include <errno.h>
#include <net/if.h>
#include <stdbool.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "agent/swarm-shim/intercept.h"
#include "agent/swarm-shim/libc/sys.h"
#include "agent/swarm-shim/protocol/report.h"
#include "agent/swarm-shim/setup/confine.h"
#include "agent/swarm-shim/setup/hooks.h"
#include "agent/swarm-shim/setup/lsm.h"
#include "agent/swarm-shim/setup/mounts.h"
#include "agent/swarm-shim/setup/pid1.h"
#include "agent/swarm-shim/setup/terminal.h"

/* A single-threaded process that moves itself costs the kernel nothing; another's pid written to
 * cgroup.procs waits 5-11 ms for a grace period. */
static void enter_cgroups(const struct child *c)
{
    for (size_t i = 0; i < PLAN_TASKS_MAX; i++) {
        int fd = c->plan->task_fds[i];
        if (fd >= 0 && write(c->fds[fd], "0", 1) != 1)
            report_fail(c->sync, "enter cgroup", NULL);
    }
    if ((c->plan->flags & PLAN_CGROUP_NS) != 0 && syscall(SYS_unshare, CLONE_NEWCGROUP) < 0)
        report_fail(c->sync, "unshare the cgroup namespace", NULL);
}

static void set_names(const struct child *c)
{
    const char *host = plan_text(c->plan, c->plan->hostname);
    const char *domain = plan_text(c->plan, c->plan->domainname);
    if (host != NULL && sethostname(host, strlen(host)) < 0)
        report_fail(c->sync, "set host name", host);
    if (domain != NULL && setdomainname(domain, strlen(domain)) < 0)
        report_fail(c->sync, "set domain name", domain);
}

static void raise_loopback(const struct child *c)
{
    struct ifreq req;
    memset(&req, 0, sizeof(req));
    memcpy(req.ifr_name, "lo", 3);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || ioctl(fd, SIOCGIFFLAGS, &req) < 0)
        report_fail(c->sync, "open the loopback interface", NULL);
    req.ifr_flags = (short)(req.ifr_flags | IFF_UP);
    if (ioctl(fd, SIOCSIFFLAGS, &req) < 0)
        report_fail(c->sync, "bring up the loopback interface", NULL);
    close(fd);
}

static void take_stdio(const struct child *c, int in, int out, int err)
{
    if (dup2(in, 0) < 0 || dup2(out, 1) < 0 || dup2(err, 2) < 0)
        report_fail(c->sync, "set up stdio", NULL);
}

/* The container's own terminal, which is also bound on /dev/console. Returns the master, for the
 * shim. */
static int open_terminal(const struct child *c, const struct mounts *m)
{
    int slave, master = terminal_open(m->dev, c->plan->process.uid, c->sync, &slave);
    int console = openat(m->dev, "console", O_PATH | O_NOFOLLOW | O_CLOEXEC);
    int copy = sys_open_tree(slave, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH);
    if (console < 0 || copy < 0 || sys_move_mount(copy, console, "") < 0)
        report_fail(c->sync, "mount /dev/console", NULL);
    close(copy);
    close(console);
    take_stdio(c, slave, slave, slave);
    close(slave);
    return master;
}

static void open_pipes(const struct child *c, const struct mounts *m)
{
    int in = c->in;
    if (in < 0)
        in = openat(m->dev, "null", O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (in < 0)
        report_fail(c->sync, "open /dev/null", NULL);
    take_stdio(c, in, c->out, c->err);
}

/* An image need not have its working directory: it is made, while the root is still writable. */
static void make_cwd(const struct child *c, const struct mounts *m)
{
    const char *cwd = plan_text(c->plan, c->plan->process.cwd);
    int fd = mounts_make_dirs(m->root, cwd);
    if (fd < 0)
        report_fail(c->sync, "working directory", cwd);
    close(fd);
}

/* Docker's containers have these two, and programs look for them. They are made before any volume
 * is attached, so they can only end up in the container's own layer. A container runs without them
 * where its image or a full disk is in the way. */
static void make_docker_files(const struct mounts *m)
{
    (void)mknodat(m->root, ".dockerenv", S_IFREG | 0755, 0);
    int etc = mounts_make_dirs(m->root, "/etc");
    if (etc < 0)
        return;
    (void)!symlinkat("/proc/mounts", etc, "mtab");
    close(etc);
}

static void build_tree(const struct child *c, struct mounts *m)
{
    bool has_hooks = plan_at(c->plan, c->plan->hooks) != NULL;
    mounts_prepare(m);
    if (has_hooks)
        mounts_open_root(m);
    else
        mounts_enter(m);
    make_docker_files(m);
    mounts_attach(m);
    if (has_hooks) {
        hooks_run(c->plan, c->sync);
        mounts_enter(m);
    }
}

/* Our PID 1 never calls exec, and the host's /proc is gone when it starts. */
static int open_init_label(const struct child *c)
{
    if ((c->plan->flags & PLAN_INIT) == 0 || !lsm_has_label(c->plan))
        return -1;
    int fd = lsm_open_self(c->plan);
    if (fd < 0)
        report_fail(c->sync, "open the security label of init", NULL);
    return fd;
}

_Noreturn void child_run(const struct child *c)
{
    struct mounts m;
    uint32_t flags = c->plan->flags;
    int master = -1;

    int init_label = open_init_label(c);
    if (setsid() < 0)
        report_fail(c->sync, "setsid", NULL);
    enter_cgroups(c);
    set_names(c);
    if ((flags & PLAN_LOOPBACK_UP) != 0)
        raise_loopback(c);
    report_wait(c->sync); /* meanwhile the shim has set our resource limits */
    umask(0);
    mounts_place(&m, c->plan, c->fds, c->sync);
    if ((flags & PLAN_JOIN_USER) != 0)
        confine_become_root(c->sync);
    build_tree(c, &m);
    make_cwd(c, &m);
    if ((flags & PLAN_TTY) != 0)
        master = open_terminal(c, &m);
    else
        open_pipes(c, &m);
    mounts_protect(&m);
    confine_chdir(c->plan, c->sync, m.root);

    report_send(c->sync, REPORT_READY, 0, master);
    intercept_load(c->plan, c->sync); /* while swarmd sets up the network */
    confine_prepare(c->plan->process.caps, c->sync, init_label);
    bool has_filter = confine_load_filter_early(c->plan);
    report_wait(c->sync); /* the network is up: go */

    confine_process(c->plan, c->plan, c->plan->process.caps, has_filter, c->sync);
    if ((flags & PLAN_INIT) != 0)
        pid1_split(c->plan, init_label, c->sync); /* returns in the child of our PID 1 */
    confine_exec(c->plan, NULL, c->sync);
}
