/* sync_receive.c - updates a directory from a client's files. See sync.h.
 *
 * The whole list is read and checked first: each entry's parent is an earlier entry that is a
 * directory. Entries are then made in order, so no path leads through a symbolic link. A file gets
 * its time last, so one that was cut off is requested again by the next sync. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/swarm-build/buildkit/sync.h"
#include "agent/swarm-build/buildkit/sync_packet.h"
#include "common/fs.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/time_units.h"

#define REQUESTS_MAX     32          /* in flight; so few never fill a socket's buffer */
#define GROWTH_BYTES_MAX (64u << 20) /* of a file that is written to while it is sent */
#define SPARE_BYTES      (64u << 20) /* that stay free on the disk */
#define RESENT_BYTES_MAX (1 << 20)

struct entry {
    Bk__FileStat *stat;
    const char *name;       /* the last element of its path */
    struct entry *parent;   /* NULL: the root */
    struct entry *original; /* of a hard link */
    mode_t mode;
    bool is_wanted; /* its content must be requested */
    int fd;         /* while its content arrives; else -1 */
    uint64_t received;
};

struct receiver {
    struct sync_socket socket;
    int root;
    struct entry **entries; /* by ID */
    size_t n_entries, cap;
    struct map by_path;
    const struct entry *open_dir; /* what open_dir_fd is */
    int open_dir_fd;
    uint64_t wanted_bytes;
};

/* ---------------------------------------------------------------- the list */

static int check_entry(struct receiver *r, struct entry *f, struct err *e)
{
    const char *path = f->stat->path, *slash = strrchr(path, '/');
    f->name = slash != NULL ? slash + 1 : path;
    if (slash != NULL)
        f->parent = map_get(&r->by_path, path, (size_t)(slash - path));
    if (f->name[0] == '\0' || strcmp(f->name, ".") == 0 || strcmp(f->name, "..") == 0 ||
        strlen(path) >= PATH_MAX)
        return err_set(e, ERR_INVALID, "invalid path");
    if (slash != NULL && (f->parent == NULL || !S_ISDIR(f->parent->mode)))
        return err_set(e, ERR_INVALID, "its parent is not a directory of the context");
    if ((f->mode & S_IFMT) == 0 || f->stat->size < 0)
        return err_set(e, ERR_INVALID, "unsupported type of file; add it to .dockerignore");
    if (S_ISREG(f->mode) && f->stat->link[0] != '\0') {
        f->original = map_gets(&r->by_path, f->stat->link);
        if (f->original == NULL || !S_ISREG(f->original->mode))
            return err_set(e, ERR_INVALID, "it is a hard link to no file of the context");
    }
    if (map_sets(&r->by_path, path, f) != NULL)
        return err_set(e, ERR_INVALID, "it is listed twice");
    return 0;
}

static int read_list(struct receiver *r, struct err *e)
{
    for (size_t bytes = 0;;) {
        if (sync_socket_read(&r->socket, e) < 0)
            return e->code;
        Bk__Packet *packet = r->socket.packet;
        if (packet->type != BK__PACKET__TYPE__STAT)
            return err_set(e, ERR_CORRUPT, "file sync: the list of files has no end");
        if (packet->stat == NULL)
            return 0;
        bytes += r->socket.packet_bytes;
        if (r->n_entries == SYNC_FILES_MAX || bytes > SYNC_LIST_BYTES_MAX)
            return err_set(e, ERR_LIMIT,
                           "the context has more than %d files, or %u MiB of names; "
                           "list in .dockerignore what the build does not need",
                           SYNC_FILES_MAX, SYNC_LIST_BYTES_MAX >> 20);
        if (r->n_entries == r->cap) {
            r->cap = r->cap * 2 + 64;
            r->entries = xreallocarray(r->entries, r->cap, sizeof(struct entry *));
        }
        struct entry *f = r->entries[r->n_entries++] = xmalloc(sizeof(*f));
        *f = (struct entry){.stat = STEAL(packet->stat), .fd = -1};
        f->mode = sync_mode_from_go(f->stat->mode);
        if (check_entry(r, f, e) < 0)
            return err_wrap(e, "%s", f->stat->path);
    }
}

/* ---------------------------------------------------------------- the tree */

/* A descriptor of `dir`, borrowed until the next call. */
static int dir_fd(struct receiver *r, const struct entry *dir, struct err *e)
{
    if (dir == NULL)
        return r->root;
    if (dir != r->open_dir) {
        closep(&r->open_dir_fd);
        r->open_dir_fd =
            fs_open_in_root(r->root, dir->stat->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0, e);
        r->open_dir = r->open_dir_fd >= 0 ? dir : NULL;
    }
    return r->open_dir_fd;
}

static int remove_unlisted(struct receiver *r, const struct entry *dir, struct err *e)
{
    int at = dir_fd(r, dir, e);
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
            map_gets(&r->by_path, path) == NULL)
            rv = fs_remove_tree(at, name, e);
        free(names[i]);
    }
    free(names);
    return rv;
}

static struct timespec time_of(const struct entry *f)
{
    struct timespec t = {f->stat->mtime_ns / SECOND_NS, f->stat->mtime_ns % SECOND_NS};
    return t.tv_nsec >= 0 ? t : (struct timespec){t.tv_sec - 1, t.tv_nsec + SECOND_NS};
}

static dev_t device_of(const struct entry *f)
{
    return makedev((unsigned)f->stat->major, (unsigned)f->stat->minor);
}

/* The others belong to the client's host, or would give orders to overlayfs. */
static bool is_kept_xattr(const char *name)
{
    return strcmp(name, "security.capability") == 0 ||
           (strncmp(name, "user.", 5) == 0 && strncmp(name, "user.overlay.", 13) != 0);
}

static bool has_xattrs(int at, const struct entry *f)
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
static bool may_hide_a_change(const struct entry *f)
{
    return time_of(f).tv_nsec == 0 && f->stat->size > 0 && f->stat->size <= RESENT_BYTES_MAX;
}

static bool is_unchanged(int at, const struct entry *f, const struct stat *st)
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
    if (S_ISREG(f->mode))
        return st->st_size == f->stat->size && !may_hide_a_change(f) && has_xattrs(at, f);
    return st->st_rdev == device_of(f);
}

/* Not for regular files. */
static int set_mode_and_time(int at, const struct entry *f, struct err *e)
{
    const struct timespec times[] = {time_of(f), time_of(f)};
    if ((!S_ISLNK(f->mode) && fchmodat(at, f->name, f->mode & ALLPERMS, 0) < 0) ||
        utimensat(at, f->name, times, AT_SYMLINK_NOFOLLOW) < 0)
        return err_errno(e, errno, "set mode and time");
    return 0;
}

/* Makes everything but regular files, for which it only makes room. */
static int place(struct receiver *r, struct entry *f, struct err *e)
{
    int at = dir_fd(r, f->parent, e);
    if (at < 0 || f->original != NULL)
        return at < 0 ? at : 0;
    struct stat st;
    if (fstatat(at, f->name, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        if (is_unchanged(at, f, &st))
            return S_ISDIR(f->mode) ? remove_unlisted(r, f, e) : 0;
        if (fs_remove_tree(at, f->name, e) < 0)
            return e->code;
    }
    if (S_ISREG(f->mode)) {
        f->is_wanted = true;
        if (__builtin_add_overflow(r->wanted_bytes, f->stat->size, &r->wanted_bytes))
            r->wanted_bytes = UINT64_MAX;
        return 0;
    }
    int rv = S_ISDIR(f->mode)   ? mkdirat(at, f->name, 0700)
             : S_ISLNK(f->mode) ? symlinkat(f->stat->link, at, f->name)
                                : mknodat(at, f->name, f->mode, device_of(f));
    if (rv < 0)
        return err_errno(e, errno, "create");
    return S_ISDIR(f->mode) ? 0 : set_mode_and_time(at, f, e);
}

static int link_if_hard_link(struct receiver *r, struct entry *f, struct err *e)
{
    if (f->original == NULL)
        return 0;
    int at = dir_fd(r, f->parent, e);
    if (at < 0)
        return at;
    struct stat original, st;
    if (fstatat(r->root, f->original->stat->path, &original, AT_SYMLINK_NOFOLLOW) == 0 &&
        fstatat(at, f->name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_ino == original.st_ino)
        return 0;
    if (fs_remove_tree(at, f->name, e) < 0)
        return e->code;
    if (linkat(r->root, f->original->stat->path, at, f->name, 0) < 0)
        return err_errno(e, errno, "link");
    return 0;
}

static int finish_if_dir(struct receiver *r, struct entry *f, struct err *e)
{
    if (!S_ISDIR(f->mode))
        return 0;
    int at = dir_fd(r, f->parent, e);
    return at < 0 ? at : set_mode_and_time(at, f, e);
}

static int for_each(struct receiver *r, int (*act)(struct receiver *, struct entry *, struct err *),
                    struct err *e)
{
    for (size_t i = 0; i < r->n_entries; i++)
        if (act(r, r->entries[i], e) < 0)
            return err_wrap(e, "%s", r->entries[i]->stat->path);
    return 0;
}

/* ---------------------------------------------------------------- contents */

static int check_space(const struct receiver *r, struct err *e)
{
    struct statvfs fs;
    if (fstatvfs(r->root, &fs) < 0)
        return err_errno(e, errno, "read the free disk space");
    uint64_t free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    if (free_bytes < SPARE_BYTES || r->wanted_bytes > free_bytes - SPARE_BYTES)
        return err_set(e, ERR_LIMIT,
                       "the context needs %llu MiB, and the daemon's disk has %llu MiB free; free "
                       "some space, or list in .dockerignore what the build does not need",
                       (unsigned long long)(r->wanted_bytes >> 20),
                       (unsigned long long)(free_bytes >> 20));
    return 0;
}

static int create_file(struct receiver *r, struct entry *f, struct err *e)
{
    int at = dir_fd(r, f->parent, e);
    if (at < 0)
        return at;
    f->fd = openat(at, f->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return f->fd < 0 ? err_errno(e, errno, "create") : 0;
}

static int complete_file(struct entry *f, struct err *e)
{
    /* A client sends a file that it cannot open as an empty one. */
    if (f->received == 0 && f->stat->size > 0)
        return err_set(e, ERR_IO, "the client could not read it; check its permissions");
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

static int add_data(struct entry *f, const ProtobufCBinaryData *data, struct err *e)
{
    if (data->len == 0)
        return complete_file(f, e);
    f->received += data->len;
    if (f->received > (uint64_t)f->stat->size + GROWTH_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "it keeps growing while it is sent");
    return fs_write_all(f->fd, data->data, data->len, e);
}

static int receive_contents(struct receiver *r, struct err *e)
{
    size_t in_flight = 0;
    for (uint32_t next = 0;;) {
        for (; next < r->n_entries && in_flight < REQUESTS_MAX; next++) {
            struct entry *f = r->entries[next];
            if (!f->is_wanted)
                continue;
            if (create_file(r, f, e) < 0)
                return err_wrap(e, "%s", f->stat->path);
            if (sync_socket_write(&r->socket, BK__PACKET__TYPE__REQUEST, next, NULL, NULL, e) < 0)
                return e->code;
            in_flight++;
        }
        if (in_flight == 0)
            return 0;
        if (sync_socket_read(&r->socket, e) < 0)
            return e->code;
        const Bk__Packet *packet = r->socket.packet;
        struct entry *f = packet->id < r->n_entries ? r->entries[packet->id] : NULL;
        if (packet->type != BK__PACKET__TYPE__DATA || f == NULL || f->fd < 0)
            return err_set(e, ERR_CORRUPT, "file sync: the client sent what was not requested");
        if (add_data(f, &packet->data, e) < 0)
            return err_wrap(e, "%s", f->stat->path);
        in_flight -= f->fd < 0;
    }
}

/* ---------------------------------------------------------------- the whole */

static void receiver_done(struct receiver *r)
{
    for (size_t i = 0; i < r->n_entries; i++) {
        closep(&r->entries[i]->fd);
        bk__file_stat__free_unpacked(r->entries[i]->stat, NULL);
        free(r->entries[i]);
    }
    free(r->entries);
    map_done(&r->by_path, NULL);
    closep(&r->open_dir_fd);
    closep(&r->root);
    sync_socket_done(&r->socket);
}

int sync_receive(int fd, const char *dir, struct err *e)
{
    CLEANUP(receiver_done) struct receiver r = {.socket.fd = fd, .root = -1, .open_dir_fd = -1};
    uint64_t seed = 0;
    if (getrandom(&seed, sizeof(seed), 0) < 0)
        return err_errno(e, errno, "getrandom");
    map_init(&r.by_path, seed);
    r.root = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (r.root < 0)
        return err_errno(e, errno, "open %s", dir);

    if (read_list(&r, e) < 0 || remove_unlisted(&r, NULL, e) < 0 || for_each(&r, place, e) < 0 ||
        check_space(&r, e) < 0 || receive_contents(&r, e) < 0 ||
        sync_socket_write(&r.socket, BK__PACKET__TYPE__FINISH, 0, NULL, NULL, e) < 0 ||
        for_each(&r, link_if_hard_link, e) < 0 || for_each(&r, finish_if_dir, e) < 0 ||
        sync_socket_read(&r.socket, e) < 0)
        return e->code;
    if (r.socket.packet->type != BK__PACKET__TYPE__FINISH)
        return err_set(e, ERR_CORRUPT, "file sync: the client sent what was not requested");
    return 0;
}
