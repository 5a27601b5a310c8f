/* mounts.c - see mounts.h. */
#include "agent/swarm-shim/setup/mounts.h"

#include <errno.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/swarm-shim/libc/sys.h"
#include "agent/swarm-shim/libc/text.h"
#include "agent/swarm-shim/protocol/protocol.h"
#include "agent/swarm-shim/protocol/report.h"

#define TARGET_MAX 4096

static const struct plan_mount *mount_at(const struct mounts *m, size_t i)
{
    const struct plan_mount *all = plan_at(m->plan, m->plan->mounts);
    return &all[i];
}

static size_t mount_count(const struct mounts *m)
{
    return plan_count(m->plan->mounts, sizeof(struct plan_mount));
}

/* This file system came with the IPC namespace, so it takes no option any more, and it belongs to
 * the ids that we were born with. If the policy refuses the label, only message queues fail. */
static void label_queues(const struct plan *plan)
{
    const char *label = plan_text(plan, plan->mount_label);
    if (label == NULL || (plan->clone_flags & CLONE_NEWIPC) == 0)
        return;
    int fs = sys_fsopen("mqueue", FSOPEN_CLOEXEC);
    (void)sys_fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0);
    int mount = sys_fsmount(fs, FSMOUNT_CLOEXEC, 0);
    int dir = openat(mount, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)fsetxattr(dir, "security.selinux", label, strlen(label) + 1, 0);
    close(dir);
    close(mount);
    close(fs);
}

void mounts_place(struct mounts *m, const struct plan *plan, const int *fds, int sync)
{
    *m = (struct mounts){.plan = plan, .fds = fds, .sync = sync, .root = -1, .proc = -1, .dev = -1};
    label_queues(plan);
    /* The working directory is the run directory, in this namespace's copy of the host's tree. */
    if (sys_mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0)
        report_fail(sync, "make mounts private", NULL);
    if (sys_move_mount(fds[plan->root_fd], AT_FDCWD, SHIM_ROOT_DIR) < 0)
        report_fail(sync, "mount the root file system", NULL);
    if (chdir(SHIM_ROOT_DIR) < 0)
        report_fail(sync, "enter the root file system", NULL);
}

/* ---- making file systems ----------------------------------------------------------------------
 */

/* "size=64m" becomes a string option, "ro" a flag. */
static int set_option(int fs, const char *option)
{
    char key[64];
    const char *eq = strchr(option, '=');
    if (eq == NULL)
        return sys_fsconfig(fs, FSCONFIG_SET_FLAG, option, NULL, 0);
    size_t n = (size_t)(eq - option);
    if (n >= sizeof(key)) {
        errno = EINVAL;
        return -1;
    }
    memcpy(key, option, n);
    key[n] = '\0';
    return sys_fsconfig(fs, FSCONFIG_SET_STRING, key, eq + 1, 0);
}

static void set_label(const struct mounts *m, int fs)
{
    const char *label = plan_text(m->plan, m->plan->mount_label);
    if (label != NULL && sys_fsconfig(fs, FSCONFIG_SET_STRING, "context", label, 0) < 0)
        report_fail(m->sync, "set the SELinux label", label);
}

static int make_fs(const struct mounts *m, const struct plan_mount *pm)
{
    const char *type = plan_text(m->plan, pm->fstype);
    int fs = sys_fsopen(type, FSOPEN_CLOEXEC);
    if (fs < 0)
        report_fail(m->sync, "open file system", type);
    for (char **o = plan_list(m->plan, pm->options); o != NULL && *o != NULL; o++)
        if (set_option(fs, *o) < 0)
            report_fail(m->sync, "set mount option", *o);
    if (strcmp(type, "tmpfs") == 0 || strcmp(type, "devpts") == 0)
        set_label(m, fs);
    if (sys_fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0)
        report_fail(m->sync, "create file system", type);
    int fd = sys_fsmount(fs, FSMOUNT_CLOEXEC, pm->attrs);
    if (fd < 0)
        report_fail(m->sync, "mount file system", type);
    close(fs);
    return fd;
}

void mounts_prepare(struct mounts *m)
{
    for (size_t i = 0; i < mount_count(m); i++) {
        const struct plan_mount *pm = mount_at(m, i);
        m->made[i] = pm->kind == PLAN_MOUNT_FS ? make_fs(m, pm) : m->fds[pm->fd];
        if ((pm->flags & PLAN_MOUNT_PROC) != 0)
            m->proc = m->made[i];
        if ((pm->flags & PLAN_MOUNT_DEV) != 0)
            m->dev = m->made[i];
    }
}

/* ---- the new root -----------------------------------------------------------------------------
 */

void mounts_open_root(struct mounts *m)
{
    m->root = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (m->root < 0)
        report_fail(m->sync, "open the root file system", NULL);
}

void mounts_enter(struct mounts *m)
{
    if (m->root >= 0 && (fchdir(m->root) < 0 || close(m->root) < 0)) /* see remount_readonly() */
        report_fail(m->sync, "enter the root file system", NULL);
    /* "." over ".": the old root lands on top of the new one and is taken away from there, so that
     * no directory for it is needed in the image. */
    if (sys_pivot_root(".", ".") < 0)
        report_fail(m->sync, "pivot_root", NULL);
    if (sys_umount2(".", SYS_MNT_DETACH) < 0)
        report_fail(m->sync, "detach the host's file tree", NULL);
    if (chdir("/") < 0)
        report_fail(m->sync, "chdir /", NULL);
    mounts_open_root(m);
}

/* ---- targets ----------------------------------------------------------------------------------
 */

/* Opens `path` below `root`; what is missing on the way is made as directories, and the last part
 * as a directory or an empty file. */
static int open_or_make(int root, const char *path, bool last_is_file, uint64_t resolve)
{
    char part[TARGET_MAX];
    size_t len = strlen(path);
    if (len >= sizeof(part)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    int parent = dup(root);
    for (size_t i = 1; i <= len && parent >= 0; i++) {
        if (path[i] != '/' && path[i] != '\0')
            continue;
        memcpy(part, path, i);
        part[i] = '\0';
        int fd = sys_open_in_root(root, part, O_PATH, resolve);
        if (fd < 0 && errno == ENOENT) {
            const char *name = strrchr(part, '/') + 1;
            bool file = last_is_file && path[i] == '\0';
            int made =
                file ? mknodat(parent, name, S_IFREG | 0644, 0) : mkdirat(parent, name, 0755);
            if (made == 0 && file) /* so that it is not taken for a task's file in a volume */
                (void)utimensat(parent, name, (const struct timespec[2]){0}, AT_SYMLINK_NOFOLLOW);
            if (made == 0 || errno == EEXIST)
                fd = sys_open_in_root(root, part, O_PATH, resolve);
        }
        int saved = errno;
        close(parent);
        errno = saved;
        parent = fd;
    }
    return parent;
}

int mounts_make_dirs(int root, const char *path)
{
    return open_or_make(root, path, false, 0);
}

/* Where to look target `i` up from, and which rest of its name: the mount above it, if there is
 * one. In a volume others may exchange directories for links meanwhile (CVE-2021-30465): no link in
 * it leads out of it that way. */
static int base_of(const struct mounts *m, size_t i, const char **ret_rest)
{
    const char *target = plan_text(m->plan, mount_at(m, i)->target);
    size_t longest = 0;
    int base = m->root;
    for (size_t k = 0; k < i; k++) {
        const char *above = plan_text(m->plan, mount_at(m, k)->target);
        size_t n = strlen(above);
        if (n >= longest && strncmp(target, above, n) == 0 && target[n] == '/') {
            longest = n;
            base = m->made[k];
        }
    }
    *ret_rest = target + longest;
    return base;
}

/* What is looked up from the root may still pass a volume, by a link of the image's: then it must
 * not come out in what the kernel shows, or in /dev, and hide that. Who wants that says so. */
static bool is_led_astray(const struct mounts *m, size_t i, int fd)
{
    for (size_t k = 0; k < i; k++)
        if (strcmp(plan_text(m->plan, mount_at(m, k)->target),
                   plan_text(m->plan, mount_at(m, i)->target)) == 0)
            return false;
    struct statfs fs;
    struct stat st, dev;
    if (fstatfs(fd, &fs) < 0 || fstat(fd, &st) < 0 || fstat(m->dev, &dev) < 0)
        return true;
    return fs.f_type == PROC_SUPER_MAGIC || fs.f_type == SYSFS_MAGIC || st.st_dev == dev.st_dev;
}

static int open_target(const struct mounts *m, size_t i)
{
    const struct plan_mount *pm = mount_at(m, i);
    const char *target = plan_text(m->plan, pm->target);
    uint64_t resolve = (pm->flags & PLAN_MOUNT_NO_SYMLINKS) != 0 ? RESOLVE_NO_SYMLINKS : 0;
    bool file = (pm->flags & PLAN_MOUNT_MAKE_FILE) != 0;
    if (target[0] != '/') {
        errno = EINVAL;
        return -1;
    }
    int base = base_of(m, i, &target);
    int fd = !file && (pm->flags & PLAN_MOUNT_MAKE_DIR) == 0
                 ? sys_open_in_root(base, target, O_PATH, resolve)
                 : open_or_make(base, target, file, resolve);
    if (fd >= 0 && base == m->root && resolve == 0 && is_led_astray(m, i, fd)) {
        close(fd);
        fd = -1;
        errno = EXDEV;
    }
    return fd;
}

/* For kernels without mount_setattr (before 5.12). It changes one mount, not those below it, and
 * leaves the working directory in /proc. */
static int remount_readonly(const struct mounts *m, int mount_fd)
{
    char path[32];
    struct text t;
    struct statfs fs;
    text_init(&t, path, sizeof(path));
    text_str(&t, "self/fd/");
    text_i64(&t, mount_fd);
    if (fstatfs(mount_fd, &fs) < 0 || fchdir(m->proc) < 0)
        return -1;
    /* statfs reports these three with the values that mount takes. */
    unsigned long kept = (unsigned long)fs.f_flags & (MS_NOSUID | MS_NODEV | MS_NOEXEC);
    return sys_mount(NULL, path, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | kept, NULL);
}

/* Of an attached mount. */
static void set_readonly(const struct mounts *m, int mount_fd, unsigned at_flags, const char *what)
{
    struct mount_attr attr = {.attr_set = MOUNT_ATTR_RDONLY};
    if (sys_mount_setattr(mount_fd, at_flags, &attr) < 0 &&
        (errno != ENOSYS || remount_readonly(m, mount_fd) < 0))
        report_fail(m->sync, "make read-only", what);
}

/* As in Docker, a tmpfs takes the mode of the image's directory. A mount point that had to be made
 * takes the tmpfs's mode instead, so that the container's next run finds the same. */
static int open_target_for_mode(const struct mounts *m, size_t i)
{
    const char *rest;
    struct stat st;
    int base = base_of(m, i, &rest);
    int existing = sys_open_in_root(base, rest, O_PATH | O_DIRECTORY, 0);
    int fd = open_target(m, i);
    if (existing >= 0)
        close(existing);
    if (fd >= 0 && existing >= 0 && fstat(fd, &st) == 0)
        (void)!fchmodat(m->made[i], ".", st.st_mode & 07777, 0); /* else the kernel's 1777 stays */
    else if (fd >= 0 && base == m->root)
        (void)!fchmodat(fd, ".", 01777, 0); /* else the next run has 755 */
    return fd;
}

void mounts_attach(struct mounts *m)
{
    for (size_t i = 0; i < mount_count(m); i++) {
        const struct plan_mount *pm = mount_at(m, i);
        const char *target = plan_text(m->plan, pm->target);
        int fd = (pm->flags & PLAN_MOUNT_TARGET_MODE) != 0 ? open_target_for_mode(m, i)
                                                           : open_target(m, i);
        if (fd < 0)
            report_fail(m->sync, "open mount target", target);
        if (sys_move_mount(m->made[i], fd, "") < 0)
            report_fail(m->sync, "mount on", target);
        close(fd);
    }
    for (size_t i = 0; i < mount_count(m); i++)
        if ((mount_at(m, i)->flags & PLAN_MOUNT_SEAL) != 0)
            set_readonly(m, m->made[i], 0, plan_text(m->plan, mount_at(m, i)->target));
}

/* ---- protection -------------------------------------------------------------------------------
 */

/* Through our own procfs mount, and nothing mounted in it: a write can't be led elsewhere. */
static void write_sysctl(const struct mounts *m, const char *path, const char *value)
{
    struct open_how how = {
        .flags = O_WRONLY | O_CLOEXEC,
        .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_MAGICLINKS | RESOLVE_NO_XDEV,
    };
    int dir = openat(m->proc, "sys", O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int fd = (int)syscall(SYS_openat2, dir, path, &how, sizeof(how));
    size_t len = strlen(value);
    if (fd < 0 || write(fd, value, len) != (ssize_t)len)
        report_fail(m->sync, "set sysctl", path);
    close(fd);
    close(dir);
}

/* Opens a path to be masked or made read-only; -1 if there is none. One below /proc or /sys must
 * lie in procfs or sysfs, whatever the image or a volume put in its way. */
static int open_to_protect(const struct mounts *m, const char *path)
{
    bool is_kernel = strncmp(path, "/proc/", 6) == 0 || strncmp(path, "/sys/", 5) == 0;
    int fd = is_kernel ? sys_open_in_root(m->root, path, O_PATH | O_NOFOLLOW, RESOLVE_NO_SYMLINKS)
                       : sys_open_in_root(m->root, path, O_PATH, 0);
    if (fd < 0) {
        if (errno == ENOENT || errno == ENOTDIR || errno == ELOOP || errno == EACCES)
            return -1;
        report_fail(m->sync, "open", path);
    }
    struct statfs fs;
    if (fstatfs(fd, &fs) < 0)
        report_fail(m->sync, "statfs", path);
    if (is_kernel && fs.f_type != PROC_SUPER_MAGIC && fs.f_type != SYSFS_MAGIC) {
        close(fd); /* something mounted over it on purpose: nothing of the kernel's shows there */
        return -1;
    }
    return fd;
}

static int open_null(const struct mounts *m)
{
    struct stat st;
    int fd = openat(m->dev, "null", O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) < 0)
        report_fail(m->sync, "open", "/dev/null");
    if (!S_ISCHR(st.st_mode) || st.st_rdev != makedev(1, 3)) {
        errno = ENODEV;
        report_fail(m->sync, "check", "/dev/null");
    }
    return fd;
}

/* An empty, read-only tmpfs: what masked directories show. */
static int make_empty_dir(const struct mounts *m)
{
    int fs = sys_fsopen("tmpfs", FSOPEN_CLOEXEC);
    if (fs >= 0)
        set_label(m, fs);
    if (fs < 0 || sys_fsconfig(fs, FSCONFIG_SET_STRING, "size", "0", 0) < 0 ||
        sys_fsconfig(fs, FSCONFIG_SET_STRING, "mode", "0555", 0) < 0 ||
        sys_fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0)
        report_fail(m->sync, "create", "empty tmpfs");
    int fd =
        sys_fsmount(fs, FSMOUNT_CLOEXEC,
                    MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC);
    if (fd < 0)
        report_fail(m->sync, "mount", "empty tmpfs");
    close(fs);
    return fd;
}

/* `*empty` covers the first directory itself, and copies of it the others: before Linux 6.15 only
 * a mount that is attached somewhere can be copied. */
static int make_cover(const struct mounts *m, int target, int null, int *empty, const char *path)
{
    struct stat st;
    if (fstat(target, &st) < 0)
        report_fail(m->sync, "stat", path);
    if (S_ISDIR(st.st_mode) && *empty < 0) {
        *empty = make_empty_dir(m);
        return *empty;
    }
    int from = S_ISDIR(st.st_mode) ? *empty : null;
    return sys_open_tree(from, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH);
}

static void mask_all(const struct mounts *m, char **paths)
{
    int null = open_null(m), empty = -1;
    for (; *paths != NULL; paths++) {
        int fd = open_to_protect(m, *paths);
        if (fd < 0)
            continue;
        int cover = make_cover(m, fd, null, &empty, *paths);
        if (cover < 0 || sys_move_mount(cover, fd, "") < 0)
            report_fail(m->sync, "mask", *paths);
        if (cover != empty)
            close(cover);
        close(fd);
    }
    close(null);
    if (empty >= 0)
        close(empty);
}

static void make_readonly_all(const struct mounts *m, char **paths)
{
    for (; *paths != NULL; paths++) {
        int fd = open_to_protect(m, *paths);
        if (fd < 0)
            continue;
        int self = sys_open_tree(
            fd, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | AT_RECURSIVE);
        if (self < 0)
            report_fail(m->sync, "clone", *paths);
        if (sys_move_mount(self, fd, "") < 0)
            report_fail(m->sync, "make read-only", *paths);
        set_readonly(m, self, AT_RECURSIVE, *paths);
        close(self);
        close(fd);
    }
}

void mounts_protect(struct mounts *m)
{
    const struct plan *p = m->plan;
    char **sysctls = plan_list(p, p->sysctls);
    for (; sysctls != NULL && sysctls[0] != NULL; sysctls += 2)
        write_sysctl(m, sysctls[0], sysctls[1]);
    if (plan_list(p, p->masked) != NULL)
        mask_all(m, plan_list(p, p->masked));
    if (plan_list(p, p->readonly) != NULL)
        make_readonly_all(m, plan_list(p, p->readonly));
    if ((p->flags & PLAN_READONLY_ROOT) != 0)
        set_readonly(m, m->fds[p->root_fd], 0, "/");
}
