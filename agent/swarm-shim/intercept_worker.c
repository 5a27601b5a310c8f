/* intercept_worker.c - see intercept_worker.h.
 *
 * The worker stays in the host's user namespace, where the capability counts. Everything else is
 * the caller's. The path is copied once, and all else comes from /proc of a suspended thread. */
#include "agent/swarm-shim/intercept_worker.h"

#include <errno.h>
#include <linux/capability.h>
#include <linux/seccomp.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "agent/swarm-shim/libc/sys.h"
#include "agent/swarm-shim/libc/text.h"
#include "agent/swarm-shim/setup/lsm.h"
#include "agent/swarm-shim/shim.h"

#define PATH_BYTES   4096
#define STATUS_BYTES 16384
#define GROUPS_MAX   1024
#define MAP_BYTES    12288 /* 340 lines */

struct caller {
    char path[PATH_BYTES];
    uint32_t mode, device;
    int root, dir;
    uint32_t uid, gid, umask; /* the host's ids, as file access uses them */
    uint32_t groups[GROUPS_MAX];
    size_t group_count;
    uint64_t caps;
    char uid_map[MAP_BYTES];
    const struct plan *plan;
    int label_fd; /* lsm_open_self(); -1 = the container has no label */
};

static int open_numbered(int at, const char *prefix, int64_t number)
{
    char path[48];
    struct text t;
    text_init(&t, path, sizeof(path));
    text_str(&t, prefix);
    text_i64(&t, number);
    return openat(at, path, O_PATH | O_CLOEXEC);
}

/* Reads up to size - 1 bytes at `offset` and ends them with a NUL. */
static ssize_t read_text(int proc, const char *name, uint64_t offset, char *text, size_t size)
{
    int fd = openat(proc, name, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? -1 : pread(fd, text, size - 1, (off_t)offset);
    text[n > 0 ? n : 0] = '\0';
    shim_close(&fd);
    return n;
}

/* The number in `column` of a line of /proc/PID/status. */
static bool read_field(const char *status, const char *key, int column, int base, uint64_t *ret)
{
    char *at = strstr(status, key);
    if (at == NULL)
        return false;
    at += strlen(key);
    for (int i = 0; i <= column; i++)
        *ret = strtoull(at, &at, base);
    return true;
}

static bool read_status(int proc, struct caller *c)
{
    char status[STATUS_BYTES];
    uint64_t uid, gid, mask;
    if (read_text(proc, "status", 0, status, sizeof(status)) <= 0 ||
        !read_field(status, "\nUid:", 3, 10, &uid) || !read_field(status, "\nGid:", 3, 10, &gid) ||
        !read_field(status, "\nUmask:", 0, 8, &mask) ||
        !read_field(status, "\nCapEff:", 0, 16, &c->caps))
        return false;
    c->uid = (uint32_t)uid;
    c->gid = (uint32_t)gid;
    c->umask = (uint32_t)mask;
    char *at = strstr(status, "\nGroups:"), *end = NULL;
    for (at = at != NULL ? at + strlen("\nGroups:") : NULL;
         at != NULL && c->group_count < GROUPS_MAX; at = end) {
        unsigned long group = strtoul(at, &end, 10);
        if (end == at) /* the next line's name */
            break;
        c->groups[c->group_count++] = (uint32_t)group;
    }
    return true;
}

static bool has_capability(const struct caller *c, unsigned capability)
{
    return (c->caps >> capability & 1) != 0;
}

/* In a user namespace that it has made itself, a process has every capability for free. */
static bool is_entitled(int proc, ino_t userns, unsigned capability, struct caller *c)
{
    struct stat st;
    return proc >= 0 && fstatat(proc, "ns/user", &st, 0) == 0 && st.st_ino == userns &&
           read_status(proc, c) && has_capability(c, capability);
}

/* If the caller still waits, its pid has not been reused and what was read is its own. */
static bool still_waits(const struct seccomp_notif *request)
{
    return syscall(SYS_ioctl, STDIN_FILENO, SECCOMP_IOCTL_NOTIF_ID_VALID, &request->id) == 0;
}

static int read_caller(const struct seccomp_notif *request, ino_t userns, struct caller *c)
{
    bool has_dir = request->data.nr == SYS_mknodat;
    const __u64 *args = request->data.args + (has_dir ? 1 : 0);
    int dir = has_dir ? (int)request->data.args[0] : AT_FDCWD;
    int proc = open_numbered(AT_FDCWD, "/proc/", request->pid);
    c->mode = (uint16_t)args[1];
    c->device = (uint32_t)args[2];
    if (!is_entitled(proc, userns, CAP_MKNOD, c))
        return INTERCEPT_LEAVE_TO_KERNEL;
    ssize_t n = read_text(proc, "mem", args[0], c->path, sizeof(c->path));
    if (n <= 0 || strlen(c->path) == (size_t)n)
        return n == PATH_BYTES - 1 ? ENAMETOOLONG : EFAULT;
    (void)read_text(proc, "uid_map", 0, c->uid_map, sizeof(c->uid_map)); /* empty maps nobody */
    c->root = openat(proc, "root", O_PATH | O_CLOEXEC);
    c->dir = dir == AT_FDCWD || c->path[0] == '/' ? openat(proc, "cwd", O_PATH | O_CLOEXEC)
                                                  : open_numbered(proc, "fd/", dir);
    return c->root < 0 || c->dir < 0 ? EBADF : 0;
}

static bool keep_capabilities(uint32_t caps)
{
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2] = {{.effective = caps, .permitted = caps}, {0}};
    return syscall(SYS_capset, &head, data) == 0;
}

/* The last step before the call, so that the container's AppArmor or SELinux rules decide it. */
static bool take_label(const struct caller *c)
{
    return c->label_fd < 0 || lsm_confine_self(c->plan, c->label_fd);
}

static bool become_caller(const struct caller *c)
{
    uint32_t caps = 1U << CAP_MKNOD;
    caps |= has_capability(c, CAP_DAC_OVERRIDE) ? 1U << CAP_DAC_OVERRIDE : 0;
    if (fchdir(c->root) < 0 || chroot(".") < 0 ||
        syscall(SYS_setgroups, c->group_count, c->groups) < 0)
        return false;
    syscall(SYS_setfsgid, c->gid);
    syscall(SYS_setfsuid, c->uid);
    umask(c->umask);
    /* Both return the present id, whether they succeed or not. */
    return syscall(SYS_setfsgid, -1) == c->gid && syscall(SYS_setfsuid, -1) == c->uid &&
           keep_capabilities(caps) && prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) == 0;
}

/* Each line of the map is: first id inside, first id on the host, count. */
static bool is_mapped(char *map, uint32_t host_id)
{
    for (char *at = map;;) {
        (void)strtoull(at, &at, 10);
        uint64_t first = strtoull(at, &at, 10), count = strtoull(at, &at, 10);
        if (count == 0)
            return false;
        if (host_id >= first && host_id - first < count)
            return true;
    }
}

static int make_node(struct caller *c)
{
    struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC,
                           .resolve = RESOLVE_NO_MAGICLINKS};
    struct stat st;
    char *slash = strrchr(c->path, '/');
    const char *parent = slash == NULL ? "." : slash == c->path ? "/" : c->path;
    const char *name = slash == NULL ? c->path : slash + 1;
    if (*name == '\0') /* no node can have such a name */
        return INTERCEPT_LEAVE_TO_KERNEL;
    if (slash != NULL)
        *slash = '\0';
    int dir = (int)syscall(SYS_openat2, c->dir, parent, &how, sizeof(how));
    if (dir < 0 || fstat(dir, &st) < 0)
        return errno;
    /* The caller's CAP_DAC_OVERRIDE counts only for files of its own user namespace. */
    if (!is_mapped(c->uid_map, st.st_uid) && !keep_capabilities(1U << CAP_MKNOD))
        return errno;
    return !take_label(c) || syscall(SYS_mknodat, dir, name, c->mode, c->device) < 0 ? errno : 0;
}

/* The shim is in the host's network namespace. A caller that has left it needs no help. */
static int make_socket(const struct seccomp_notif *request, ino_t userns, struct caller *c)
{
    int proc = open_numbered(AT_FDCWD, "/proc/", request->pid);
    struct stat theirs, ours;
    if (!is_entitled(proc, userns, CAP_NET_RAW, c) || fstatat(proc, "ns/net", &theirs, 0) < 0 ||
        stat("/proc/self/ns/net", &ours) < 0 || theirs.st_ino != ours.st_ino)
        return INTERCEPT_LEAVE_TO_KERNEL;
    if (!still_waits(request))
        return errno;
    /* The socket's owner, as the host's firewall and routing rules see it. */
    syscall(SYS_setfsgid, c->gid);
    syscall(SYS_setfsuid, c->uid);
    if (!keep_capabilities(1U << CAP_NET_RAW) || !take_label(c))
        return errno;
    int type = (int)request->data.args[1];
    int fd = socket((int)request->data.args[0], type, (int)request->data.args[2]);
    if (fd < 0)
        return errno;
    struct seccomp_notif_addfd reply = {.id = request->id,
                                        .flags = SECCOMP_ADDFD_FLAG_SEND,
                                        .srcfd = (uint32_t)fd,
                                        .newfd_flags = (type & SOCK_CLOEXEC) != 0 ? O_CLOEXEC : 0};
    return syscall(SYS_ioctl, STDIN_FILENO, SECCOMP_IOCTL_NOTIF_ADDFD, &reply) < 0 ? errno : 0;
}

int intercept_worker_run(const struct shim *s, int listener, const struct seccomp_notif *request)
{
    struct caller c = {.root = -1, .dir = -1, .plan = s->plan, .label_fd = -1};
    for (size_t i = 0; i < PLAN_TASKS_MAX; i++)
        if (s->task_fds[i] >= 0 && write(s->task_fds[i], "0", 1) != 1)
            return errno;
    /* It may wait for long, and must not hold the shim's pipes and connections meanwhile. */
    if (dup2(listener, STDIN_FILENO) < 0 || sys_close_range(STDERR_FILENO + 1, ~0U, 0) < 0)
        return errno;
    if (lsm_has_label(s->plan) && (c.label_fd = lsm_open_self(s->plan)) < 0)
        return errno;
    if (request->data.nr == SYS_socket)
        return make_socket(request, s->intercept.userns, &c);
    int rv = read_caller(request, s->intercept.userns, &c);
    if (rv != 0)
        return rv;
    if (!still_waits(request))
        return errno;
    return become_caller(&c) ? make_node(&c) : EPERM;
}
