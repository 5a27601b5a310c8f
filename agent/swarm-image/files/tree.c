/* tree.c - see tree.h. */
#include "agent/swarm-image/files/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"

#define NOTES_BYTES_MAX (16u << 20)
#define MQUEUE_MAGIC    0x19800202
#define CONFIGFS_MAGIC  0x62656570

int tree_open(struct tree *t, const char *root, struct err *e)
{
    *t = (struct tree){.rootfd = -1, .dirfd = -1};
    t->rootfd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return t->rootfd < 0 ? err_errno(e, errno, "open the tree") : 0;
}

static void forget_dir(struct tree *t)
{
    closep(&t->dirfd);
}

void tree_done(struct tree *t)
{
    forget_dir(t);
    closep(&t->rootfd);
    buf_done(&t->notes);
}

int tree_clean_path(const char *path, char out[TREE_PATH_MAX], struct err *e)
{
    size_t len = 0, depth = 0;
    for (const char *s = path;;) {
        s += strspn(s, "/");
        size_t n = strcspn(s, "/");
        if (n == 0)
            break;
        if (n == 2 && s[0] == '.' && s[1] == '.') {
            if (depth-- == 0)
                return err_set(e, ERR_INVALID, "path \"%.100s\" is outside the layer", path);
            const char *slash = memrchr(out, '/', len);
            len = slash != NULL ? (size_t)(slash - out) : 0;
        } else if (!(n == 1 && s[0] == '.')) {
            if (n > TREE_NAME_MAX || len + n + 2 > TREE_PATH_MAX || ++depth > TREE_DEPTH_MAX)
                return err_set(e, ERR_INVALID, "path \"%.100s...\" is too long or too deep", path);
            if (len > 0)
                out[len++] = '/';
            memcpy(out + len, s, n);
            len += n;
        }
        s += n;
    }
    out[len] = '\0';
    return 0;
}

static int note(struct tree *t, char kind, const char *path, struct err *e)
{
    size_t n = strlen(path);
    if (t->is_in_use)
        return 0;
    if (t->notes.len + n + 2 > NOTES_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "too many directories that the layer does not describe");
    buf_add(&t->notes, &kind, 1);
    buf_add(&t->notes, path, n + 1);
    return 0;
}

int tree_note_described(struct tree *t, const char *path, struct err *e)
{
    return t->notes.len > 0 ? note(t, 'E', path, e) : 0;
}

int tree_note_opaque(struct tree *t, const char *path, struct err *e)
{
    return note(t, 'O', path, e);
}

/* Symlinks inside the tree can multiply depth beyond what a path's own length bounds; then the
 * kernel is asked how deep we are. */
static int check_depth(int dirfd, struct err *e)
{
    char cwd[TREE_PATH_MAX];
    size_t depth = 0;
    if (fchdir(dirfd) < 0)
        return err_errno(e, errno, "fchdir");
    if (syscall(SYS_getcwd, cwd, sizeof(cwd)) < 0)
        return err_errno(e, errno, "directory too deep");
    for (const char *c = cwd; *c != '\0'; c++)
        depth += *c == '/';
    return depth > TREE_DEPTH_MAX ? err_set(e, ERR_INVALID, "directory too deep") : 0;
}

static bool is_whiteout(const struct stat *st)
{
    return S_ISCHR(st->st_mode) && st->st_rdev == makedev(0, 0);
}

/* Opens directory `path`, making what is missing: 0755 root, until the keeper copies the
 * attributes that the directory has in the layers below. */
static int open_dir(struct tree *t, const char *path, struct err *e)
{
    int fd =
        fs_open_in_root(t->rootfd, path[0] != '\0' ? path : ".", O_RDONLY | O_DIRECTORY, 0, NULL);
    if (fd >= 0) {
        if (check_depth(fd, e) == 0)
            return fd;
        close(fd);
        return ERR_INVALID;
    }
    if (path[0] == '\0')
        return err_errno(e, errno, "open the layer's root");
    CLEANUP(freep) char *parent = xstrdup(path);
    char *slash = strrchr(parent, '/');
    const char *name = slash != NULL ? slash + 1 : parent;
    struct tree_place at = {.name = name};
    if (slash != NULL)
        *slash = '\0';
    CLEANUP(closep) int up = open_dir(t, slash != NULL ? parent : "", e);
    if (up < 0)
        return up;
    at.dirfd = up;
    bool kept = false, was_whiteout = false;
    if (!t->is_in_use && tree_clear(&at, true, &kept, &was_whiteout, e) < 0)
        return e->code;
    if (mkdirat(up, name, 0755) < 0)
        return err_errno(e, errno, "mkdir %s", path);
    if (note(t, 'I', path, e) < 0 || (was_whiteout && tree_note_opaque(t, path, e) < 0))
        return e->code;
    fd = openat(up, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 ? err_errno(e, errno, "open %s", path) : fd;
}

int tree_place(struct tree *t, const char *path, struct tree_place *ret, struct err *e)
{
    const char *slash = strrchr(path, '/');
    size_t n = slash != NULL ? (size_t)(slash - path) : 0;
    if (t->dirfd < 0 || strncmp(t->dir, path, n) != 0 || t->dir[n] != '\0') {
        forget_dir(t);
        memcpy(t->dir, path, n);
        t->dir[n] = '\0';
        int fd = open_dir(t, t->dir, e);
        if (fd < 0)
            return fd;
        t->dirfd = fd;
        if (t->is_in_use && tree_is_of_kernel(fd)) {
            forget_dir(t);
            return err_set(e, ERR_INVALID, "/%s " TREE_OF_KERNEL, t->dir);
        }
    }
    *ret = (struct tree_place){.dirfd = t->dirfd, .name = slash != NULL ? slash + 1 : path};
    return 0;
}

int tree_clear(const struct tree_place *at, bool is_dir, bool *ret_kept, bool *ret_was_whiteout,
               struct err *e)
{
    struct stat st;
    *ret_kept = *ret_was_whiteout = false;
    if (fstatat(at->dirfd, at->name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT ? 0 : err_errno(e, errno, "stat %s", at->name);
    if (S_ISDIR(st.st_mode) && is_dir) {
        *ret_kept = true;
        return 0;
    }
    *ret_was_whiteout = is_whiteout(&st);
    return fs_remove_tree(at->dirfd, at->name, e);
}

int tree_whiteout(struct tree *t, const char *path, const struct tree_place *at, struct err *e)
{
    struct stat st;
    if (fstatat(at->dirfd, at->name, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        /* The layer's own entry hides what is below already, unless it is a directory, which would
         * be merged with the one below. */
        return S_ISDIR(st.st_mode) ? tree_note_opaque(t, path, e) : 0;
    }
    if (mknodat(at->dirfd, at->name, S_IFCHR, makedev(0, 0)) < 0)
        return err_errno(e, errno, "whiteout %s", path);
    return 0;
}

bool tree_is_of_kernel(int fd)
{
    static const uint32_t kinds[] = {
        PROC_SUPER_MAGIC,   SYSFS_MAGIC,   CGROUP_SUPER_MAGIC, CGROUP2_SUPER_MAGIC,
        DEVPTS_SUPER_MAGIC, MQUEUE_MAGIC,  DEBUGFS_MAGIC,      TRACEFS_MAGIC,
        SECURITYFS_MAGIC,   BPF_FS_MAGIC,  BINFMTFS_MAGIC,     EFIVARFS_MAGIC,
        PSTOREFS_MAGIC,     SELINUX_MAGIC, CONFIGFS_MAGIC,     NSFS_MAGIC};
    struct statfs fs;
    if (fstatfs(fd, &fs) < 0)
        return false; /* none of these fails to say what it is */
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        if ((uint32_t)fs.f_type == kinds[i])
            return true;
    return false;
}
