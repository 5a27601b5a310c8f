/* inside.c - see inside.h. */
#include "agent/swarm-image/files/inside.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/securebits.h>
#include <sched.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/sandbox/sandbox.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/linux/mount_attr.h"
#include "common/linux/spawn.h"
#include "common/mem.h"
#include "common/utf8.h"

#define ATTACH (MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH)

struct child {
    const struct inside *in;
    int error_fd; /* until the sandbox has placed it */
};

static int fd_of(const json_t *j, const char *key)
{
    const json_t *fd = json_object_get(j, key);
    return json_is_integer(fd) ? (int)json_integer_value(fd) : -1;
}

/* ---------------------------------------------------------------- the way in */

/* An O_PATH descriptor of `path` below `root`, which is made if it is missing. */
static int open_mount_point(int root, const char *path, bool is_dir, struct err *e)
{
    int fd = fs_open_in_root(root, path[0] != '\0' ? path : "/", O_PATH, 0, e);
    const char *slash = strrchr(path, '/');
    if (fd != ERR_NOT_FOUND || slash == NULL)
        return fd;
    CLEANUP(freep) char *parent = xstrndup(path, (size_t)(slash - path));
    CLEANUP(closep) int up = open_mount_point(root, parent, true, e);
    if (up < 0)
        return up;
    int rv = is_dir ? mkdirat(up, slash + 1, 0755) : mknodat(up, slash + 1, S_IFREG | 0644, 0);
    if (rv < 0 && errno != EEXIST && slash[1] != '\0')
        return err_errno(e, errno, "make %s", path);
    return fs_open_in_root(root, path, O_PATH, 0, e);
}

static int attach(int root, const json_t *m, struct err *e)
{
    const char *target = json_string_value(json_object_get(m, "target"));
    struct stat st;
    if (target == NULL || fstat(fd_of(m, "fd"), &st) < 0)
        return err_set(e, ERR_INVALID, "a mount without target or descriptor");
    CLEANUP(closep) int at = open_mount_point(root, target, S_ISDIR(st.st_mode), e);
    if (at == ERR_NOT_FOUND)
        return 0; /* a link to nowhere, as /etc/resolv.conf often is: nothing is hidden */
    if (at < 0)
        return err_wrap(e, "mount %s", target);
    return move_mount(fd_of(m, "fd"), "", at, "", ATTACH) < 0
               ? err_errno(e, errno, "mount %s", target)
               : 0;
}

/* In a mount namespace of our own; its root is the working directory then. */
static int put_together(const struct job *job, struct err *e)
{
    const json_t *d = job->details, *mounts = json_object_get(d, "mounts");
    uid_t base = (uid_t)json_integer_value(json_object_get(d, "id_base"));
    int root = fd_of(d, "root");
    if (move_mount(root, "", AT_FDCWD, job->tmp, MOVE_MOUNT_F_EMPTY_PATH) < 0 || fchdir(root) < 0)
        return err_errno(e, errno, "attach the container's root");
    /* Mount points are made in the name of the container's root. */
    if (prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP) < 0)
        return err_errno(e, errno, "keep capabilities");
    setfsgid(base);
    setfsuid(base);
    for (size_t i = 0; i < json_array_size(mounts); i++)
        if (attach(root, json_array_get(mounts, i), e) < 0)
            return e->code;
    return 0;
}

/* Returns the descriptor of the copy, which holds its mounts together. */
static int enter_copy(const struct inside *in, int proc, struct err *e)
{
    unsigned deep = in->view != INSIDE_ROOT ? AT_RECURSIVE : 0;
    const struct mount_change all = {.set = MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC |
                                            MOUNT_ATTR_NOSUID |
                                            (in->view != INSIDE_WRITE ? MOUNT_ATTR_RDONLY : 0),
                                     .propagation = MS_PRIVATE,
                                     .at_flags = deep,
                                     .proc_fd = proc};
    int tree = open_tree(AT_FDCWD, ".", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | deep);
    if (tree < 0 || mount_attr_set(tree, &all) < 0)
        return err_errno(e, errno, "copy the container's mounts");
    if (json_is_true(json_object_get(in->job->details, "read_only_root")) &&
        mount_attr_set(tree, &(struct mount_change){.set = MOUNT_ATTR_RDONLY, .proc_fd = proc}) < 0)
        return err_errno(e, errno, "make the container's root read-only");
    if (fchdir(tree) < 0 || chroot(".") < 0)
        return err_errno(e, errno, "enter the container's root");
    return tree;
}

static int go_in(const struct inside *in, struct err *e)
{
    int mntns = fd_of(in->job->details, "mntns"), userns = fd_of(in->job->details, "userns");
    CLEANUP(closep) int proc = open("/proc", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (mntns >= 0 && setns(mntns, CLONE_NEWNS) < 0)
        return err_errno(e, errno, "enter the container's mount namespace");
    if (mntns < 0 && put_together(in->job, e) < 0)
        return e->code;
    int tree = enter_copy(in, proc, e);
    if (tree < 0)
        return tree;
    if (setgroups(0, NULL) < 0 || (userns >= 0 && setns(userns, CLONE_NEWUSER) < 0) ||
        setresgid(0, 0, 0) < 0 || setresuid(0, 0, 0) < 0)
        return err_errno(e, errno, "become the container's root");
    return tree;
}

static void tell(int fd, const struct err *e)
{
    CLEANUP(freep) char *text = xasprintf("%d %s", e->code, e->msg);
    (void)fs_write_all(fd, text, strlen(text), NULL); /* or our exit code says it */
}

static int on_enter(void *arg)
{
    const struct child *c = arg;
    struct err e;
    int tree = go_in(c->in, &e);
    if (tree < 0)
        tell(c->error_fd, &e);
    return tree;
}

static int on_run(void *arg)
{
    const struct child *c = arg;
    struct err e = {0};
    if (c->in->run(c->in->job, &e) >= 0)
        return 0;
    tell(INSIDE_ERROR_FD, &e);
    return 1;
}

/* ---------------------------------------------------------------- the keeper */

int inside_start(struct inside *in, int stream, struct err *e)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_errno(e, errno, "pipe");
    const int fds[] = {stream, ends[1], fd_of(in->job->details, "lower"),
                       fd_of(in->job->details, "upper")};
    struct child c = {.in = in, .error_fd = ends[1]};
    sandbox_load_host_files();
    in->pid = sandbox_spawn_entering(SANDBOX_INSIDE, fds, fds[2] >= 0 ? 4 : 2,
                                     in->job->limits.layer_bytes, on_enter, on_run, &c, e);
    close(ends[1]);
    in->error_fd = ends[0];
    if (in->pid < 0)
        closep(&in->error_fd);
    return in->pid < 0 ? in->pid : 0;
}

int inside_finish(struct inside *in, struct err *e)
{
    struct buf said = {0};
    char *rest;
    (void)fs_read_fd(in->error_fd, 2 * ERR_MSG_BYTES, &said, NULL); /* else its status tells */
    closep(&in->error_fd);
    int status = spawn_wait(in->pid);
    CLEANUP(freep) char *text = utf8_mend(buf_str(&said));
    buf_done(&said);
    if (status == 0)
        return 0;
    long code = strtol(text, &rest, 10);
    if (code <= ERR_INVALID && code >= ERR_UNKNOWN && *rest == ' ')
        return err_set(e, (int)code, "%s", rest + 1);
    return err_set(e, ERR_INTERNAL, "the process that accesses the container's files ended with %s",
                   spawn_status_text(status).s);
}
