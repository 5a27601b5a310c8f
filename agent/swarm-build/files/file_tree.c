/* file_tree.c - see file_tree.h.
 *
 * The whole list is read and checked first: each entry's parent is an earlier entry that is a
 * directory. Entries are then made in order, so no path leads through a symbolic link. A file gets
 * its time last, so one that was cut off is wanted again by the next update. */
#include "agent/swarm-build/files/file_tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/image/digest.h"
#include "common/fs.h"
#include "common/mem.h"
#include "common/time_units.h"

#define SPARE_BYTES      (64u << 20) /* that stay free on the disk */
#define RESENT_BYTES_MAX (1 << 20)
#define DIGEST_XATTR     "trusted.swarm.digest" /* COPY does not take this namespace */

void file_tree_init(struct file_tree *tree)
{
    uint64_t seed;
    arc4random_buf(&seed, sizeof(seed));
    *tree = (struct file_tree){.root = -1, .open_dir_fd = -1};
    map_init(&tree->by_path, seed);
}

void file_tree_done(struct file_tree *tree)
{
    for (size_t i = 0; i < tree->n_entries; i++) {
        closep(&tree->entries[i]->fd);
        bk__file_stat__free_unpacked(tree->entries[i]->stat, NULL);
        free(tree->entries[i]->digest);
        free(tree->entries[i]);
    }
    free(tree->entries);
    map_done(&tree->by_path, NULL);
    closep(&tree->open_dir_fd);
    closep(&tree->root);
}

/* ---------------------------------------------------------------- the list */

static int check_entry(struct file_tree *tree, struct tree_file *f, struct err *e)
{
    const char *path = f->stat->path, *slash = strrchr(path, '/');
    f->name = slash != NULL ? slash + 1 : path;
    if (slash != NULL)
        f->parent = map_get(&tree->by_path, path, (size_t)(slash - path));
    if (f->name[0] == '\0' || strcmp(f->name, ".") == 0 || strcmp(f->name, "..") == 0 ||
        strlen(path) >= PATH_MAX)
        return err_set(e, ERR_INVALID, "invalid path");
    if (slash != NULL && (f->parent == NULL || !S_ISDIR(f->parent->mode)))
        return err_set(e, ERR_INVALID, "its parent is not a directory of the context");
    if ((f->mode & S_IFMT) == 0 || f->stat->size < 0)
        return err_set(e, ERR_INVALID, "unsupported type of file; add it to .dockerignore");
    if (S_ISREG(f->mode) && f->stat->link[0] != '\0') {
        f->original = map_gets(&tree->by_path, f->stat->link);
        if (f->original == NULL || !S_ISREG(f->original->mode))
            return err_set(e, ERR_INVALID, "it is a hard link to no file of the context");
    }
    if (map_sets(&tree->by_path, path, f) != NULL)
        return err_set(e, ERR_INVALID, "it is listed twice");
    return 0;
}

int file_tree_add(struct file_tree *tree, Bk__FileStat *stat, mode_t mode, const char *digest,
                  struct err *e)
{
    if (tree->n_entries == tree->cap) {
        tree->cap = tree->cap * 2 + 64;
        tree->entries = xreallocarray(tree->entries, tree->cap, sizeof(struct tree_file *));
    }
    struct tree_file *f = tree->entries[tree->n_entries++] = xmalloc(sizeof(*f));
    *f = (struct tree_file){
        .stat = stat, .mode = mode, .digest = digest != NULL ? xstrdup(digest) : NULL, .fd = -1};
    tree->list_bytes += bk__file_stat__get_packed_size(stat);
    if (tree->n_entries > SYNC_FILES_MAX || tree->list_bytes > SYNC_LIST_BYTES_MAX)
        return err_set(e, ERR_LIMIT,
                       "the context has more than %d files, or %u MiB of names; "
                       "list in .dockerignore what the build does not need",
                       SYNC_FILES_MAX, SYNC_LIST_BYTES_MAX >> 20);
    return check_entry(tree, f, e) < 0 ? err_wrap(e, "%s", stat->path) : 0;
}

/* ---------------------------------------------------------------- the tree */

/* A descriptor of `dir`, borrowed until the next call. */
static int dir_fd(struct file_tree *tree, const struct tree_file *dir, struct err *e)
{
    if (dir == NULL)
        return tree->root;
    if (dir != tree->open_dir) {
        closep(&tree->open_dir_fd);
        tree->open_dir_fd =
            fs_open_in_root(tree->root, dir->stat->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0, e);
        tree->open_dir = tree->open_dir_fd >= 0 ? dir : NULL;
    }
    return tree->open_dir_fd;
}

static int remove_unlisted(struct file_tree *tree, const struct tree_file *dir, struct err *e)
{
    int at = dir_fd(tree, dir, e);
    if (at < 0)
        return at;
    struct dirent **names;
    int n = scandirat(at, ".", &names, NULL, NULL), rv = 0;
    if (n < 0)
        return err_errno(e, errno, "read directory");
    for (int i = 0; i < n; i++) {
        const char *name = names[i]->d_name;
        CLEANUP(freep)
        char *path = dir != NULL ? xasprintf("%s/%s", dir->stat->path, name) : xstrdup(name);
        if (rv == 0 && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
            map_gets(&tree->by_path, path) == NULL)
            rv = fs_remove_tree(at, name, e);
        free(names[i]);
    }
    free(names);
    return rv;
}

static struct timespec time_of(const struct tree_file *f)
{
    struct timespec t = {f->stat->mtime_ns / SECOND_NS, f->stat->mtime_ns % SECOND_NS};
    return t.tv_nsec >= 0 ? t : (struct timespec){t.tv_sec - 1, t.tv_nsec + SECOND_NS};
}

static dev_t device_of(const struct tree_file *f)
{
    return makedev((unsigned)f->stat->major, (unsigned)f->stat->minor);
}

/* The others belong to the client's host, or would give orders to overlayfs. */
static bool is_kept_xattr(const char *name)
{
    return strcmp(name, "security.capability") == 0 ||
           (strncmp(name, "user.", 5) == 0 && strncmp(name, "user.overlay.", 13) != 0);
}

static bool has_xattrs(int at, const struct tree_file *f)
{
    for (size_t i = 0; i < f->stat->n_xattrs; i++) {
        const Bk__FileXattr *x = f->stat->xattrs[i];
        if (!is_kept_xattr(x->name))
            continue;
        CLEANUP(closep) int fd = openat(at, f->name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        CLEANUP(freep) uint8_t *value = xmalloc(x->value.len + 1);
        if (fgetxattr(fd, x->name, value, x->value.len + 1) != (ssize_t)x->value.len ||
            (x->value.len > 0 && memcmp(value, x->value.data, x->value.len) != 0))
            return false;
    }
    return true;
}

/* Nix, npm and other tools give all files one fixed time, in whole seconds, so the time does not
 * show that "1.2.3" has become "1.2.4". Sending a small file again costs little. */
static bool may_hide_a_change(const struct tree_file *f)
{
    return time_of(f).tv_nsec == 0 && f->stat->size > 0 && f->stat->size <= RESENT_BYTES_MAX;
}

static bool has_digest(int at, const struct tree_file *f)
{
    CLEANUP(closep) int fd = openat(at, f->name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    struct digest found = {0};
    return fgetxattr(fd, DIGEST_XATTR, found.hex, DIGEST_HEX_CHARS) > 0 &&
           strcmp(found.hex, f->digest) == 0;
}

static bool is_unchanged(int at, const struct tree_file *f, const struct stat *st)
{
    if (S_ISDIR(f->mode))
        return S_ISDIR(st->st_mode);
    if (S_ISLNK(f->mode)) {
        char target[PATH_MAX];
        ssize_t n = readlinkat(at, f->name, target, sizeof(target));
        return n == (ssize_t)strlen(f->stat->link) && memcmp(target, f->stat->link, (size_t)n) == 0;
    }
    struct timespec t = time_of(f);
    if (st->st_mode != f->mode || st->st_mtim.tv_sec != t.tv_sec ||
        st->st_mtim.tv_nsec != t.tv_nsec)
        return false;
    if (f->digest != NULL) /* its hard links may be separate files now */
        return st->st_nlink == 1 && has_digest(at, f);
    if (S_ISREG(f->mode))
        return st->st_size == f->stat->size && !may_hide_a_change(f) && has_xattrs(at, f);
    return st->st_rdev == device_of(f);
}

/* Not for regular files. */
static int set_mode_and_time(int at, const struct tree_file *f, struct err *e)
{
    const struct timespec times[] = {time_of(f), time_of(f)};
    if ((!S_ISLNK(f->mode) && fchmodat(at, f->name, f->mode & ALLPERMS, 0) < 0) ||
        utimensat(at, f->name, times, AT_SYMLINK_NOFOLLOW) < 0)
        return err_errno(e, errno, "set mode and time");
    return 0;
}

/* Makes everything but regular files, for which it only makes room. */
static int place(struct file_tree *tree, struct tree_file *f, struct err *e)
{
    int at = dir_fd(tree, f->parent, e);
    if (at < 0 || f->original != NULL)
        return at < 0 ? at : 0;
    struct stat st;
    if (fstatat(at, f->name, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        if (is_unchanged(at, f, &st))
            return S_ISDIR(f->mode) ? remove_unlisted(tree, f, e) : 0;
        if (fs_remove_tree(at, f->name, e) < 0)
            return e->code;
    }
    if (S_ISREG(f->mode)) {
        f->is_wanted = true;
        if (__builtin_add_overflow(tree->wanted_bytes, f->stat->size, &tree->wanted_bytes))
            tree->wanted_bytes = UINT64_MAX;
        return 0;
    }
    int rv = S_ISDIR(f->mode)   ? mkdirat(at, f->name, 0700)
             : S_ISLNK(f->mode) ? symlinkat(f->stat->link, at, f->name)
                                : mknodat(at, f->name, f->mode, device_of(f));
    if (rv < 0)
        return err_errno(e, errno, "create");
    return S_ISDIR(f->mode) ? 0 : set_mode_and_time(at, f, e);
}

static int link_if_hard_link(struct file_tree *tree, struct tree_file *f, struct err *e)
{
    if (f->original == NULL)
        return 0;
    int at = dir_fd(tree, f->parent, e);
    if (at < 0)
        return at;
    struct stat original, st;
    if (fstatat(tree->root, f->original->stat->path, &original, AT_SYMLINK_NOFOLLOW) == 0 &&
        fstatat(at, f->name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_ino == original.st_ino)
        return 0;
    if (fs_remove_tree(at, f->name, e) < 0)
        return e->code;
    if (linkat(tree->root, f->original->stat->path, at, f->name, 0) < 0)
        return err_errno(e, errno, "link");
    return 0;
}

static int finish_if_dir(struct file_tree *tree, struct tree_file *f, struct err *e)
{
    if (!S_ISDIR(f->mode))
        return 0;
    int at = dir_fd(tree, f->parent, e);
    return at < 0 ? at : set_mode_and_time(at, f, e);
}

static int for_each(struct file_tree *tree,
                    int (*act)(struct file_tree *, struct tree_file *, struct err *), struct err *e)
{
    for (size_t i = 0; i < tree->n_entries; i++)
        if (act(tree, tree->entries[i], e) < 0)
            return err_wrap(e, "%s", tree->entries[i]->stat->path);
    return 0;
}

/* ---------------------------------------------------------------- the update */

static int check_space(const struct file_tree *tree, struct err *e)
{
    struct statvfs fs;
    if (fstatvfs(tree->root, &fs) < 0)
        return err_errno(e, errno, "read the free disk space");
    uint64_t free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    if (free_bytes < SPARE_BYTES || tree->wanted_bytes > free_bytes - SPARE_BYTES)
        return err_set(e, ERR_LIMIT,
                       "the context needs %llu MiB, and the daemon's disk has %llu MiB free; free "
                       "some space, or list in .dockerignore what the build does not need",
                       (unsigned long long)(tree->wanted_bytes >> 20),
                       (unsigned long long)(free_bytes >> 20));
    return 0;
}

int file_tree_prepare(struct file_tree *tree, const char *dir, struct err *e)
{
    tree->root = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (tree->root < 0)
        return err_errno(e, errno, "open %s", dir);
    if (remove_unlisted(tree, NULL, e) < 0 || for_each(tree, place, e) < 0)
        return e->code;
    return check_space(tree, e);
}

int file_tree_create(struct file_tree *tree, struct tree_file *f, struct err *e)
{
    int at = dir_fd(tree, f->parent, e);
    if (at < 0)
        return at;
    f->fd = openat(at, f->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return f->fd < 0 ? err_errno(e, errno, "create") : 0;
}

int file_tree_complete(struct tree_file *f, struct err *e)
{
    if (f->digest != NULL) /* without the attribute, the next update writes the file again */
        (void)fsetxattr(f->fd, DIGEST_XATTR, f->digest, strlen(f->digest), 0);
    for (size_t i = 0; i < f->stat->n_xattrs; i++) {
        const Bk__FileXattr *x = f->stat->xattrs[i];
        if (is_kept_xattr(x->name)) /* not every file system has them, or room for them */
            (void)fsetxattr(f->fd, x->name, x->value.data, x->value.len, 0);
    }
    const struct timespec times[] = {time_of(f), time_of(f)};
    if (fchmod(f->fd, f->mode & ALLPERMS) < 0 || futimens(f->fd, times) < 0)
        return err_errno(e, errno, "set mode and time");
    closep(&f->fd);
    return 0;
}

int file_tree_finish(struct file_tree *tree, struct err *e)
{
    return for_each(tree, link_if_hard_link, e) < 0 ? e->code : for_each(tree, finish_if_dir, e);
}
