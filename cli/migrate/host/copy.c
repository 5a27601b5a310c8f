/* copy.c - see copy.h. */
#include "cli/migrate/host/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cli/migrate/host/daemon.h"
#include "common/fs.h"
#include "common/mem.h"

/* rsync copies a file whose modification time differs. The links in `to_fd` are a container's. */
static void mark_stale(int to_fd, const char *path, const char *name)
{
    CLEANUP(freep) char *parent = xasprintf("./%.*s", (int)(strlen(path) - strlen(name)), path);
    CLEANUP(closep) int dir = fs_open_in_root(to_fd, parent, O_PATH | O_DIRECTORY, 0, NULL);
    const struct timespec never[2] = {{0, UTIME_OMIT}, {1, 1}};
    if (dir >= 0)
        (void)utimensat(dir, name, never, AT_SYMLINK_NOFOLLOW);
}

struct sizes {
    int64_t bytes, bytes_max;
};

/* Measures the changed files, and marks their copies unless `to_fd` is -1. */
static struct sizes visit_changed(const char *from, int64_t since_s, int to_fd)
{
    CLEANUP(freep) char *root = xstrdup(from);
    FTS *tree =
        fts_open((char *const[]){root, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    struct sizes sizes = {0};
    for (const FTSENT *f; tree != NULL && (f = fts_read(tree)) != NULL;) {
        if (f->fts_info != FTS_F || f->fts_statp->st_ctim.tv_sec < since_s)
            continue;
        int64_t bytes = f->fts_statp->st_blocks * 512;
        sizes.bytes += bytes / (int64_t)f->fts_statp->st_nlink;
        sizes.bytes_max = MAX(sizes.bytes_max, bytes);
        if (to_fd >= 0)
            mark_stale(to_fd, f->fts_path + strlen(root), f->fts_name);
    }
    if (tree != NULL)
        fts_close(tree);
    return sizes;
}

/* In a volume that is in use, files vanish and shrink while they are read. */
static bool is_from_use(const struct err *e)
{
    return strstr(e->msg, "vanished") != NULL || strstr(e->msg, "read errors mapping") != NULL;
}

int copy_tree(const char *from, const char *to, enum copy_source source, int64_t *since_s,
              struct err *e)
{
    int64_t began_s = copy_now_s();
    CLEANUP(closep) int from_fd = open(from, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (from_fd < 0)
        return err_errno(e, errno, "open %s", from);
    CLEANUP(closep) int to_fd = open(to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (to_fd < 0)
        return err_errno(e, errno, "open %s", to);
    /* rsync inherits this lock, so one that has outlived an interrupted step ends before the next.
     */
    if (flock(to_fd, LOCK_EX) < 0 || fcntl(to_fd, F_SETFD, 0) < 0)
        return err_errno(e, errno, "lock %s", to);
    /* A write through mmap changes a file's times only if the page was clean. */
    if (source == COPY_IN_USE)
        (void)syncfs(from_fd);
    (void)visit_changed(from, *since_s, to_fd);

    CLEANUP(freep) char *from_dir = xasprintf("%s/", from), *to_dir = xasprintf("%s/", to);
    /* clang-format off */
    const char *const argv[] = {
        "rsync", "-aHAXXS", "--numeric-ids", "--delete", "--modify-window=-1",
        "--filter=+x user.*", "--filter=+x trusted.*", "--filter=+x security.capability",
        "--filter=-x *", from_dir, to_dir, NULL};
    /* clang-format on */
    int rv = daemon_run(argv, NULL, e);
    if (rv < 0 && !(source == COPY_IN_USE && is_from_use(e)))
        return rv;
    if (syncfs(to_fd) < 0)
        return err_errno(e, errno, "write %s to disk", to);
    /* Once the source is at rest, the next copy is the one back, for which rsync's writes are no
     * changes. */
    *since_s = source == COPY_IN_USE ? began_s : copy_now_s();
    return 0;
}

void copy_measure(const char *from, const char *to, int64_t since_s, struct copy_need *need)
{
    const struct sizes all = visit_changed(from, 0, -1), present = visit_changed(to, 0, -1);
    const struct sizes changed = visit_changed(from, since_s, -1);
    const int64_t replaced_bytes = MIN(changed.bytes_max, present.bytes_max);
    need->changed_bytes += changed.bytes;
    need->growth_bytes += MAX(all.bytes - present.bytes, 0);
    need->spare_bytes = MAX(need->spare_bytes, replaced_bytes);
}

int64_t copy_now_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME_COARSE, &now);
    return now.tv_sec;
}
