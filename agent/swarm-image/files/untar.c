/* untar.c - see untar.h. */
#include "agent/swarm-image/files/untar.h"

#include <archive.h>
#include <archive_entry.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/swarm-image/files/tree.h"
#include "common/fs.h"
#include "common/map.h"
#include "common/mem.h"

#define BLOCK_BYTES      65536
#define RECORD_BYTES     512
#define WHITEOUT         ".wh."
#define WHITEOUT_META    ".wh..wh."
#define WHITEOUT_OPQ     ".wh..wh..opq"
#define DEVICE_NODES_MAX 65536
#define XATTR_BYTES_MAX  65536

/* A directory's times and mode are set last: what is made in it changes the one and may need more
 * than the other. */
struct late_dir {
    char *path;
    struct timespec times[2];
};

struct untar {
    const struct untar_job *job;
    const char *root;
    int in_fd;
    struct archive *a;
    struct tree tree;
    struct late_dir *late;
    size_t late_len, late_cap;
    uint64_t bytes, entries, skipped;
    struct map devices;   /* the paths of those left out, for hard links to them */
    int64_t stream_bytes; /* read so far, without the padding that was added */
    bool is_padded;
    char block[BLOCK_BYTES]; /* of the stream, as libarchive reads it */
};

/* Where a name of the archive is in the tree. */
static int clean_path(const struct untar *u, const char *name, char out[TREE_PATH_MAX],
                      struct err *e)
{
    if (u->job->into == NULL)
        return tree_clean_path(name, out, e);
    bool is_inside = tree_clean_path(name, out, NULL) == 0;
    CLEANUP(freep) char *path = xasprintf("%s/%s", u->job->into->dir, is_inside ? out : "");
    return !is_inside || tree_clean_path(path, out, NULL) < 0
               ? err_set(e, ERR_INVALID, "\"%.200s\" is outside the directory, or is too long",
                         name)
               : 0;
}

static mode_t mode_of(struct archive_entry *ae)
{
    return (mode_t)archive_entry_perm(ae) & 07777;
}

static void times_of(struct archive_entry *ae, struct timespec ret[2])
{
    ret[0] = ret[1] = (struct timespec){.tv_sec = archive_entry_mtime(ae),
                                        .tv_nsec = archive_entry_mtime_nsec(ae)};
    if (ret[1].tv_nsec < 0 || ret[1].tv_nsec > 999999999)
        ret[0].tv_nsec = ret[1].tv_nsec = 0;
}

static int chown_error(const char *path, int64_t uid, int64_t gid, struct err *e)
{
    if (errno != EINVAL)
        return err_errno(e, errno, "chown %s", path);
    return err_set(e, ERR_INVALID,
                   "%s belongs to %lld:%lld, which this host's user namespace does not map: give "
                   "the LXC guest more ids, or the file another owner",
                   path, (long long)uid, (long long)gid);
}

/* Owner first: changing it clears set-id bits and capabilities. */
static int set_owner_and_mode(int fd, struct archive_entry *ae, const char *path, struct err *e)
{
    int64_t uid = archive_entry_uid(ae), gid = archive_entry_gid(ae);
    if (uid < 0 || uid >= UINT32_MAX || gid < 0 || gid >= UINT32_MAX)
        return err_set(e, ERR_INVALID, "%s: bad owner", path);
    if (fchown(fd, (uid_t)uid, (gid_t)gid) < 0)
        return chown_error(path, uid, gid, e);
    if (fchmod(fd, mode_of(ae)) < 0)
        return err_errno(e, errno, "chmod %s", path);
    return 0;
}

bool untar_takes_xattr(const char *name)
{
    return (strncmp(name, "user.", 5) == 0 && strncmp(name, "user.overlay.", 13) != 0) ||
           strcmp(name, "security.capability") == 0;
}

static int set_xattrs(struct untar *u, int fd, struct archive_entry *ae, const char *path,
                      struct err *e)
{
    const char *name;
    const void *value;
    size_t size;
    (void)archive_entry_xattr_reset(ae); /* their number: libarchive bounds the header */
    while (archive_entry_xattr_next(ae, &name, &value, &size) == ARCHIVE_OK) {
        if (name == NULL || !untar_takes_xattr(name) || size > XATTR_BYTES_MAX) {
            u->skipped++;
            continue;
        }
        if (fsetxattr(fd, name, value, size, 0) == 0)
            continue;
        /* What the file system can't keep is left out; but a program that lacks its capability
         * would fail in a way nobody can explain. */
        if (strcmp(name, "security.capability") == 0 && errno != EINVAL)
            return err_errno(e, errno, "set %s of %s", name, path);
        u->skipped++;
    }
    return 0;
}

/* Whether the stream really reaches `position`, and not only with the padding of read_stream(). */
static bool is_cut_before(const struct untar *u, int64_t position)
{
    return u->is_padded && position > u->stream_bytes;
}

/* A sparse file may end with a hole, and its map may reach beyond the `size` that it claims. */
static int write_content(struct untar *u, int fd, int64_t size, const char *path, struct err *e)
{
    const void *block;
    size_t n;
    la_int64_t offset, position = archive_filter_bytes(u->a, 0);
    int rv;
    while ((rv = archive_read_data_block(u->a, &block, &n, &offset)) == ARCHIVE_OK ||
           rv == ARCHIVE_WARN) {
        if (offset < 0 || (uint64_t)offset + n > u->job->limits.layer_bytes - u->bytes)
            return err_set(e, ERR_LIMIT, "%s is too large", path);
        position += (la_int64_t)n;
        if (is_cut_before(u, position))
            return err_set(e, ERR_CORRUPT, "%s: the archive ends within this file", path);
        for (size_t done = 0; done < n;) {
            ssize_t w = pwrite(fd, (const char *)block + done, n - done, offset + (off_t)done);
            if (w < 0 && errno == EINTR)
                continue;
            if (w < 0)
                return err_errno(e, errno, "write %s", path);
            done += (size_t)w;
        }
        size = offset + (int64_t)n > size ? offset + (int64_t)n : size;
    }
    if (rv != ARCHIVE_EOF)
        return err_set(e, ERR_CORRUPT, "%s: %s", path, archive_error_string(u->a));
    u->bytes += (uint64_t)size;
    assert(u->bytes <= u->job->limits.layer_bytes);
    return ftruncate(fd, size) < 0 ? err_errno(e, errno, "truncate %s", path) : 0;
}

static int make_file(struct untar *u, struct archive_entry *ae, const struct tree_place *at,
                     const char *path, struct err *e)
{
    int64_t size = archive_entry_size_is_set(ae) ? archive_entry_size(ae) : 0;
    if (size < 0 || (uint64_t)size > u->job->limits.layer_bytes - u->bytes)
        return err_set(e, ERR_LIMIT, "the layer unpacks to more than %llu bytes",
                       (unsigned long long)u->job->limits.layer_bytes);
    CLEANUP(closep)
    int fd =
        openat(at->dirfd, at->name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_errno(e, errno, "create %s", path);
    if (write_content(u, fd, size, path, e) < 0)
        return e->code;
    struct timespec times[2];
    times_of(ae, times);
    if (set_owner_and_mode(fd, ae, path, e) < 0 || set_xattrs(u, fd, ae, path, e) < 0)
        return e->code;
    return futimens(fd, times) < 0 ? err_errno(e, errno, "set times of %s", path) : 0;
}

static void add_late(struct untar *u, const char *path, struct archive_entry *ae)
{
    u->late = xgrow(u->late, u->late_len, &u->late_cap, sizeof(*u->late));
    struct late_dir *d = &u->late[u->late_len++];
    d->path = xstrdup(path);
    times_of(ae, d->times);
}

/* `at` is NULL for the root itself. */
static int make_dir(struct untar *u, struct archive_entry *ae, const struct tree_place *at,
                    const char *path, bool kept, bool was_whiteout, struct err *e)
{
    if (at != NULL && !kept && mkdirat(at->dirfd, at->name, 0700) < 0)
        return err_errno(e, errno, "mkdir %s", path);
    if (kept && tree_note_described(&u->tree, path, e) < 0)
        return e->code;
    if (was_whiteout && tree_note_opaque(&u->tree, path, e) < 0)
        return e->code;
    CLEANUP(closep)
    int fd = openat(at != NULL ? at->dirfd : u->tree.rootfd, at != NULL ? at->name : ".",
                    O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return err_errno(e, errno, "open %s", path);
    if (set_owner_and_mode(fd, ae, path, e) < 0 || set_xattrs(u, fd, ae, path, e) < 0)
        return e->code;
    add_late(u, path, ae);
    return 0;
}

static int make_symlink(struct archive_entry *ae, const struct tree_place *at, const char *path,
                        struct err *e)
{
    const char *target = archive_entry_symlink(ae);
    int64_t uid = archive_entry_uid(ae), gid = archive_entry_gid(ae);
    struct timespec times[2];
    if (target == NULL || target[0] == '\0' || strlen(target) >= TREE_PATH_MAX)
        return err_set(e, ERR_INVALID, "%s: bad symlink target", path);
    if (uid < 0 || uid >= UINT32_MAX || gid < 0 || gid >= UINT32_MAX)
        return err_set(e, ERR_INVALID, "%s: bad owner", path);
    if (symlinkat(target, at->dirfd, at->name) < 0)
        return err_errno(e, errno, "symlink %s", path);
    if (fchownat(at->dirfd, at->name, (uid_t)uid, (gid_t)gid, AT_SYMLINK_NOFOLLOW) < 0)
        return chown_error(path, uid, gid, e);
    times_of(ae, times);
    return utimensat(at->dirfd, at->name, times, AT_SYMLINK_NOFOLLOW) < 0
               ? err_errno(e, errno, "set times of %s", path)
               : 0;
}

static int skip_device(struct untar *u, const char *path, struct err *e)
{
    if (u->devices.len == DEVICE_NODES_MAX)
        return err_set(e, ERR_LIMIT, "more than %d device nodes", DEVICE_NODES_MAX);
    map_sets(&u->devices, path, u);
    u->skipped++;
    return 0;
}

/* The target is another entry of the same archive, by its path from the root. */
static int make_hardlink(struct untar *u, const char *target, const char *path, struct err *e)
{
    char clean[TREE_PATH_MAX];
    if (clean_path(u, target, clean, e) < 0)
        return err_wrap(e, "%s: hard link", path);
    if (clean[0] == '\0')
        return err_set(e, ERR_INVALID, "%s: hard link to the root", path);
    if (strcmp(clean, path) == 0)
        return err_set(e, ERR_INVALID, "%s: hard link to itself", path);
    if (map_gets(&u->devices, clean) != NULL)
        return skip_device(u, path, e);
    struct tree_place at;
    char *slash = strrchr(clean, '/');
    const char *name = slash != NULL ? slash + 1 : clean;
    if (slash != NULL)
        *slash = '\0';
    CLEANUP(closep)
    int from =
        fs_open_in_root(u->tree.rootfd, slash != NULL ? clean : ".", O_RDONLY | O_DIRECTORY, 0, e);
    if (from < 0)
        return err_wrap(e, "%s: hard link", path);
    struct stat st;
    if (fstatat(from, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return err_errno(e, errno, "%s: hard link to %s", path, target);
    if (!S_ISREG(st.st_mode) && !S_ISLNK(st.st_mode) && !S_ISFIFO(st.st_mode))
        return err_set(e, ERR_INVALID, "%s: hard link to something that is not a file", path);
    bool kept, was_whiteout;
    if (tree_place(&u->tree, path, &at, e) < 0 ||
        tree_clear(&at, false, &kept, &was_whiteout, e) < 0)
        return e->code;
    if (linkat(from, name, at.dirfd, at.name, 0) < 0)
        return err_errno(e, errno, "%s: hard link to %s", path, target);
    return 0;
}

static int do_whiteout(struct untar *u, const char *path, const char *name, struct err *e)
{
    struct tree_place at;
    size_t parent_len = (size_t)(name - path);
    if (strcmp(name, WHITEOUT_OPQ) == 0) {
        char parent[TREE_PATH_MAX];
        if (tree_place(&u->tree, path, &at, e) < 0)
            return e->code; /* makes the parent */
        memcpy(parent, path, parent_len);
        parent[parent_len > 0 ? parent_len - 1 : 0] = '\0';
        return tree_note_opaque(&u->tree, parent, e);
    }
    if (strncmp(name, WHITEOUT_META, sizeof(WHITEOUT_META) - 1) == 0) {
        u->skipped++; /* aufs's own bookkeeping, which Docker's layers may carry */
        return 0;
    }
    const char *hidden = name + sizeof(WHITEOUT) - 1;
    if (hidden[0] == '\0' || strcmp(hidden, ".") == 0 || strcmp(hidden, "..") == 0)
        return err_set(e, ERR_INVALID, "%s: whiteout without a file name", path);
    CLEANUP(freep)
    char *target = xasprintf("%.*s%s", (int)parent_len, path, hidden);
    if (tree_place(&u->tree, target, &at, e) < 0)
        return e->code;
    return tree_whiteout(&u->tree, target, &at, e);
}

/* Holds an entry to the rules of struct untar_into. 1: it is that directory, which stays as it is.
 */
static int fit_in(struct untar *u, struct archive_entry *ae, const char *path, struct err *e)
{
    const struct untar_into *into = u->job->into;
    bool is_dir = archive_entry_filetype(ae) == AE_IFDIR && archive_entry_hardlink(ae) == NULL;
    struct tree_place at;
    struct stat st;
    if (strcmp(path, into->dir + 1) == 0)
        return is_dir ? 1 : err_set(e, ERR_INVALID, "the archive's root must be a directory");
    int64_t uid = into->has_owner ? into->uid : archive_entry_uid(ae);
    int64_t gid = into->has_owner ? into->gid : archive_entry_gid(ae);
    int64_t limit = into->id_limit != 0 ? into->id_limit : INT64_MAX;
    if (uid >= limit || gid >= limit) /* and runs as nobody else */
        archive_entry_set_perm(ae, mode_of(ae) & ~(mode_t)(S_ISUID | S_ISGID));
    archive_entry_set_uid(ae, uid >= limit ? 0 : uid);
    archive_entry_set_gid(ae, gid >= limit ? 0 : gid);
    if (tree_place(&u->tree, path, &at, e) < 0)
        return e->code;
    CLEANUP(closep) int fd = openat(at.dirfd, at.name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) < 0)
        return 0;
    if (tree_is_of_kernel(fd))
        return is_dir ? 1 : err_set(e, ERR_INVALID, "/%s " TREE_OF_KERNEL, path);
    if (into->keeps_kinds && S_ISDIR(st.st_mode) != is_dir)
        return err_set(e, ERR_INVALID, "cannot overwrite %sdirectory \"/%s\" with %sdirectory",
                       is_dir ? "non-" : "", path, is_dir ? "" : "non-");
    return 0;
}

static int do_entry(struct untar *u, struct archive_entry *ae, struct err *e)
{
    char path[TREE_PATH_MAX];
    struct tree_place at;
    const char *raw = archive_entry_pathname(ae);
    const char *hardlink = archive_entry_hardlink(ae);
    if (++u->entries > u->job->limits.layer_entries)
        return err_set(e, ERR_LIMIT, "the layer has more than %llu entries",
                       (unsigned long long)u->job->limits.layer_entries);
    if (is_cut_before(u, archive_filter_bytes(u->a, 0)))
        return err_set(e, ERR_CORRUPT, "the archive ends within a header");
    if ((raw == NULL || raw[0] == '\0') && archive_entry_filetype(ae) != AE_IFDIR)
        return err_set(e, ERR_INVALID, "an entry without a name");
    if (clean_path(u, raw != NULL ? raw : "", path, e) < 0)
        return e->code;
    mode_t type = archive_entry_filetype(ae);
    int fitted = u->job->into != NULL ? fit_in(u, ae, path, e) : 0;
    if (fitted != 0)
        return fitted < 0 ? fitted : 0;
    if (path[0] == '\0') {
        if (hardlink != NULL || type != AE_IFDIR)
            return err_set(e, ERR_INVALID, "the layer's root must be a directory");
        return make_dir(u, ae, NULL, path, true, false, e);
    }
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;
    if (u->job->whiteouts && strncmp(name, WHITEOUT, sizeof(WHITEOUT) - 1) == 0)
        return do_whiteout(u, path, name, e);
    map_dels(&u->devices, path);
    if (hardlink != NULL)
        return make_hardlink(u, hardlink, path, e);
    if (type == AE_IFCHR || type == AE_IFBLK || type == AE_IFSOCK)
        return skip_device(u, path, e);
    bool kept, was_whiteout;
    if (tree_place(&u->tree, path, &at, e) < 0 ||
        tree_clear(&at, type == AE_IFDIR, &kept, &was_whiteout, e) < 0)
        return e->code;
    switch (type) {
    case AE_IFREG:
        return make_file(u, ae, &at, path, e);
    case AE_IFDIR:
        return make_dir(u, ae, &at, path, kept, was_whiteout, e);
    case AE_IFLNK:
        return make_symlink(ae, &at, path, e);
    case AE_IFIFO: {
        if (mknodat(at.dirfd, at.name, S_IFIFO | 0600, 0) < 0)
            return err_errno(e, errno, "mkfifo %s", path);
        CLEANUP(closep) /* a reader that does not wait for a writer */
        int fd = openat(at.dirfd, at.name, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0)
            return err_errno(e, errno, "open %s", path);
        struct timespec times[2];
        times_of(ae, times);
        if (futimens(fd, times) < 0)
            return err_errno(e, errno, "set times of %s", path);
        return set_owner_and_mode(fd, ae, path, e);
    }
    default:
        return err_set(e, ERR_INVALID, "%s: unknown kind of entry", path);
    }
}

/* In the archive's order, so that of two entries for one directory the later one counts. */
static int finish_dirs(struct untar *u, struct err *e)
{
    for (size_t i = 0; i < u->late_len; i++) {
        const struct late_dir *d = &u->late[i];
        CLEANUP(closep)
        int fd = fs_open_in_root(u->tree.rootfd, d->path[0] != '\0' ? d->path : ".",
                                 O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0, NULL);
        if (fd < 0)
            continue; /* replaced by a later entry */
        if (futimens(fd, d->times) < 0)
            return err_errno(e, errno, "set times of %s", d->path);
    }
    return 0;
}

/* Some tools end a layer with its last file's last byte. Go reads that, libarchive wants the record
 * filled. */
static ssize_t read_stream(struct archive *a, void *arg, const void **ret)
{
    struct untar *u = arg;
    ssize_t n;
    do {
        n = read(u->in_fd, u->block, sizeof(u->block));
    } while (n < 0 && errno == EINTR);
    if (n < 0)
        archive_set_error(a, errno, "read");
    u->stream_bytes += n > 0 ? n : 0;
    if (n == 0 && u->job->into == NULL && !u->is_padded) {
        u->is_padded = true;
        n = (RECORD_BYTES - u->stream_bytes % RECORD_BYTES) % RECORD_BYTES;
        memset(u->block, 0, (size_t)n);
    }
    *ret = u->block;
    return n;
}

static int open_archive(struct untar *u, struct err *e)
{
    u->a = archive_read_new();
    if (u->a != NULL && u->job->into != NULL) { /* by libraries: no program is ever run for it */
        archive_read_support_filter_gzip(u->a);
        archive_read_support_filter_bzip2(u->a);
        archive_read_support_filter_xz(u->a);
        archive_read_support_filter_zstd(u->a);
    }
    if (u->a == NULL || archive_read_support_format_tar(u->a) != ARCHIVE_OK ||
        archive_read_support_format_empty(u->a) != ARCHIVE_OK ||
        archive_read_open(u->a, u, NULL, read_stream, NULL) != ARCHIVE_OK)
        return err_set(e, ERR_CORRUPT, "%s",
                       u->a != NULL ? archive_error_string(u->a) : "libarchive");
    return 0;
}

static int unpack(struct untar *u, struct err *e)
{
    struct archive_entry *ae;
    int rv;
    map_init(&u->devices, 0);
    if (tree_open(&u->tree, u->root, e) < 0)
        return e->code;
    u->tree.is_in_use = u->job->into != NULL;
    if (open_archive(u, e) < 0)
        return e->code;
    /* ARCHIVE_WARN: among others a name that is not ASCII, which we want byte for byte. (No locale
     * is set: libarchive would "normalise" names of one.) */
    while ((rv = archive_read_next_header(u->a, &ae)) == ARCHIVE_OK || rv == ARCHIVE_WARN)
        if (do_entry(u, ae, e) < 0)
            return e->code;
    if (rv != ARCHIVE_EOF)
        return err_set(e, ERR_CORRUPT, "%s", archive_error_string(u->a));
    if (finish_dirs(u, e) < 0)
        return e->code;
    const void *rest;
    while ((rv = (int)read_stream(u->a, u, &rest)) > 0)
        ;
    return rv < 0 ? err_set(e, ERR_IO, "read the end of the stream") : 0;
}

static void untar_done(struct untar *u)
{
    for (size_t i = 0; i < u->late_len; i++)
        free(u->late[i].path);
    free(u->late);
    map_done(&u->devices, NULL);
    archive_read_free(u->a);
    tree_done(&u->tree);
}

int untar_into(const struct untar_job *job, struct err *e)
{
    return untar_file(job, "/", UNTAR_IN_FD, e);
}

bool untar_is_archive(int fd)
{
    const struct untar_job job = {.into = &(struct untar_into){0}};
    struct untar u = {.job = &job, .in_fd = fd};
    struct archive_entry *ae;
    int rv = open_archive(&u, NULL) < 0 ? ARCHIVE_FATAL : archive_read_next_header(u.a, &ae);
    archive_read_free(u.a);
    return lseek(fd, 0, SEEK_SET) == 0 && (rv == ARCHIVE_OK || rv == ARCHIVE_WARN);
}

int untar_file(const struct untar_job *job, const char *root, int fd, struct err *e)
{
    struct untar u = {.job = job, .root = root, .in_fd = fd};
    int rv = unpack(&u, e);
    untar_done(&u);
    if (rv != ERR_CORRUPT)
        return rv;
    e->code = ERR_INVALID; /* it is the client's, not our disk's */
    return err_wrap(e, "read the archive");
}

int untar_run(void *job)
{
    struct untar u = {.job = job, .root = "/", .in_fd = UNTAR_IN_FD};
    struct err e = {0};
    struct buf out = {0};
    int rv = unpack(&u, &e);
    if (rv < 0) {
        buf_addf(&out, "F%d %s", e.code, e.msg);
    } else {
        buf_add(&out, u.tree.notes.data, u.tree.notes.len);
        buf_addf(&out, "R%llu %llu %llu", (unsigned long long)u.bytes,
                 (unsigned long long)u.entries, (unsigned long long)u.skipped);
    }
    buf_add(&out, "", 1);
    int wrote = fs_write_all(UNTAR_OUT_FD, out.data, out.len, NULL);
    buf_done(&out);
    untar_done(&u);
    return wrote < 0 ? 2 : rv < 0;
}
