/* written_files.c - see written_files.h. */
#include "cli/migrate/import/written_files.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cli/base/client.h"
#include "cli/base/query.h"
#include "cli/image/tar.h"
#include "cli/migrate/import/objects.h"
#include "cli/spec/spec.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define OPAQUE "trusted.overlay.opaque" /* on a directory that hides the image's */

/* Paths below the upper directory, each ending in NUL. */
struct changes {
    struct buf files, deleted, opaque;
};

static void changes_done(struct changes *c)
{
    buf_done(&c->files);
    buf_done(&c->deleted);
    buf_done(&c->opaque);
}

/* Unpacking such a directory or file would change what is mounted on it. */
static bool is_mount_point(const json_t *container, const char *path)
{
    static const char *const always[] = {"/dev",
                                         "/proc",
                                         "/sys",
                                         "/etc/hosts",
                                         "/etc/hostname",
                                         "/etc/resolv.conf",
                                         "/sbin/docker-init",
                                         NULL};
    return strv_has(always, path) ||
           objects_find(json_get(container, "Mounts"), "Destination", path) != NULL ||
           json_object_get(spec_get(container, "HostConfig.Tmpfs"), path) != NULL;
}

/* /var/run/app is /run/app in the upper directory, and a mount point is always empty. */
static bool may_be_mount_point(const json_t *container, const FTSENT *f)
{
    size_t i;
    json_t *mount;
    json_array_foreach(json_get(container, "Mounts"), i, mount) {
        const char *last = strrchr(spec_text(mount, "Destination"), '/');
        if (last != NULL && strcmp(last + 1, f->fts_name) == 0)
            return f->fts_info == FTS_DP ? f->fts_number == 0 : f->fts_statp->st_size == 0;
    }
    return false;
}

/* A directory is listed after its content, when it is known whether it has any. */
static void note(const json_t *container, const FTSENT *f, const char *path, struct changes *c)
{
    const struct stat *st = f->fts_statp;
    char mark = 0;
    f->fts_parent->fts_number = 1;
    if (is_mount_point(container, path) || may_be_mount_point(container, f))
        return;
    if (S_ISCHR(st->st_mode) && st->st_rdev == 0)
        buf_add(&c->deleted, path + 1, strlen(path));
    else if (!S_ISCHR(st->st_mode) && !S_ISBLK(st->st_mode) && !S_ISSOCK(st->st_mode))
        buf_add(&c->files, path + 1, strlen(path));
    if (S_ISDIR(st->st_mode) && lgetxattr(f->fts_path, OPAQUE, &mark, 1) == 1 && mark == 'y')
        buf_add(&c->opaque, path + 1, strlen(path));
}

static int list_changes(const json_t *container, const char *dir, struct changes *c, struct err *e)
{
    FTS *tree = fts_open((char *const[]){(char *)dir, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    if (tree == NULL)
        return err_errno(e, errno, "read %s", dir);
    int rv = 0;
    for (FTSENT *f; rv == 0 && (errno = 0, f = fts_read(tree)) != NULL;) {
        if (f->fts_errno != 0)
            rv = err_errno(e, f->fts_errno, "read %s", f->fts_path);
        else if (f->fts_level > 0 && f->fts_info != FTS_D)
            note(container, f, f->fts_path + strlen(dir), c);
        else if (f->fts_level > 0 && is_mount_point(container, f->fts_path + strlen(dir)))
            fts_set(tree, f, FTS_SKIP);
    }
    if (rv == 0 && errno != 0)
        rv = err_errno(e, errno, "read %s", dir);
    fts_close(tree);
    return rv;
}

static int put_files(struct client *ours, const char *name, const char *dir,
                     const struct buf *files, struct err *e)
{
    CLEANUP(response_done) struct response response = {0};
    CLEANUP(query_done) struct query q;
    query_init(&q, "/containers/%s/archive?path=/", name);
    struct tar tar;
    if (tar_start(&tar, &(struct tar_plan){.dir = dir, .names = files, .keeps_owners = true}, e) <
        0)
        return e->code;
    const struct request r = {
        .method = "PUT", .path = query_path(&q), .upload = true, .upload_fd = tar.fd};
    int rv = client_call_once(ours, &r, &response, e);
    return tar_finish(&tar, rv == 0 && response.status >= 400 ? response_error(&response, e) : rv,
                      e);
}

static int mark_deleted(int upper, const char *path, struct err *e)
{
    const char *slash = strrchr(path, '/');
    CLEANUP(freep)
    char *parent = slash != NULL ? xstrndup(path, (size_t)(slash - path)) : xstrdup(".");
    CLEANUP(closep) int fd = fs_open_in_root(upper, parent, O_RDONLY | O_DIRECTORY, 0, e);
    if (fd < 0)
        return fd;
    return mknodat(fd, slash != NULL ? slash + 1 : path, S_IFCHR, 0) < 0 && errno != EEXIST
               ? err_errno(e, errno, "mark /%s as deleted", path)
               : 0;
}

static int mark_opaque(int upper, const char *path, struct err *e)
{
    CLEANUP(closep) int fd = fs_open_in_root(upper, path, O_RDONLY | O_DIRECTORY, 0, e);
    if (fd < 0)
        return fd;
    return fsetxattr(fd, OPAQUE, "y", 1, 0) < 0 ? err_errno(e, errno, "mark /%s as replaced", path)
                                                : 0;
}

static int mark_all(int upper, const struct buf *paths,
                    int (*mark)(int upper, const char *path, struct err *e), struct err *e)
{
    for (size_t at = 0; at < paths->len; at += strlen((const char *)paths->data + at) + 1)
        if (mark(upper, (const char *)paths->data + at, e) < 0)
            return e->code;
    return 0;
}

int written_files_copy(struct client *ours, const json_t *container, const char *name,
                       struct err *e)
{
    const char *dir = spec_text(container, "WrittenFiles");
    CLEANUP(changes_done) struct changes c = {0};
    CLEANUP(json_decrefp) json_t *copy = NULL;
    /* Docker removes a container with --rm when it stops it. */
    if (dir[0] == '\0' || json_is_true(spec_get(container, "HostConfig.ReadonlyRootfs")) ||
        (json_is_true(spec_get(container, "HostConfig.AutoRemove")) && access(dir, F_OK) < 0))
        return 0;
    int rv = list_changes(container, dir, &c, e);
    if (rv < 0 || c.files.len + c.deleted.len == 0)
        return rv;
    /* An empty archive, too, makes swarmd create the upper directory. */
    if (put_files(ours, name, dir, &c.files, e) < 0 ||
        objects_call(ours, "GET", "/containers/%s/json", name, NULL, &copy, e) < 0)
        return e->code;
    const char *upper = spec_text(copy, "GraphDriver.Data.UpperDir");
    CLEANUP(closep) int fd = open(upper, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return err_errno(e, errno, "open %s", upper);
    if (mark_all(fd, &c.deleted, mark_deleted, e) < 0 ||
        mark_all(fd, &c.opaque, mark_opaque, e) < 0)
        return e->code;
    return syncfs(fd) < 0 ? err_errno(e, errno, "sync %s", upper) : 0;
}
