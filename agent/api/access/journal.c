/* journal.c - see journal.h. */
#include "agent/api/access/journal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/fs.h"
#include "common/mem.h"

#define READ_BYTES_MAX (64u << 20) /* no file of ours is */

static char *path_of(const struct journal *j, unsigned age)
{
    return age == 0 ? xasprintf("%s/%s.log", j->dir, j->name)
                    : xasprintf("%s/%s.log.%u", j->dir, j->name, age);
}

static int rotate(const struct journal *j, struct err *e)
{
    for (unsigned age = j->files - 1; age > 0; age--) {
        CLEANUP(freep) char *from = path_of(j, age - 1);
        CLEANUP(freep) char *to = path_of(j, age);
        if (rename(from, to) < 0 && errno != ENOENT)
            return err_errno(e, errno, "rename %s", from);
    }
    return 0;
}

/* The names of the files, and that of their directory. */
static int sync_names(const struct journal *j, struct err *e)
{
    CLEANUP(closep) int dir = open(j->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return err_errno(e, errno, "open %s", j->dir);
    CLEANUP(closep) int parent = openat(dir, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0)
        return err_errno(e, errno, "open %s/..", j->dir);
    if (fs_sync_dir(dir, e) < 0 || fs_sync_dir(parent, e) < 0)
        return err_wrap(e, "%s", j->dir);
    return 0;
}

int journal_append(const struct journal *j, const void *lines, size_t n, struct err *e)
{
    CLEANUP(freep) char *path = path_of(j, 0);
    struct stat st;
    char last;
    bool is_there = stat(path, &st) == 0;
    if (!is_there && fs_mkdirs(j->dir, 0700, e) < 0)
        return e->code;
    if (is_there && st.st_size > 0 && (size_t)st.st_size + n > j->file_bytes && rotate(j, e) < 0)
        return e->code;
    CLEANUP(closep) int fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0 || fstat(fd, &st) < 0)
        return err_errno(e, errno, "open %s", path);
    /* Before its first line: so a file that has lines has its name, whoever was killed when. */
    if (!j->skips_sync && st.st_size == 0 && sync_names(j, e) < 0)
        return e->code;
    bool is_torn = st.st_size > 0 && pread(fd, &last, 1, st.st_size - 1) == 1 && last != '\n';
    if ((is_torn && fs_write_all(fd, "\n", 1, e) < 0) || fs_write_all(fd, lines, n, e) < 0)
        return err_wrap(e, "%s", path);
    if (!j->skips_sync && fdatasync(fd) < 0)
        return err_errno(e, errno, "fdatasync %s", path);
    return 0;
}

int journal_search(const struct journal *j, bool (*is_wanted)(void *arg, const json_t *entry),
                   void *arg, size_t max, json_t *into, struct err *e)
{
    for (unsigned age = 0; age < j->files && max > 0; age++) {
        CLEANUP(freep) char *path = path_of(j, age);
        CLEANUP(buf_done) struct buf text = {0};
        int rv = fs_read_file(AT_FDCWD, path, READ_BYTES_MAX, &text, e);
        if (rv < 0 && rv != ERR_NOT_FOUND)
            return rv;
        for (size_t end = text.len; end > 0 && max > 0;) {
            const uint8_t *before = memrchr(text.data, '\n', end - 1);
            size_t begin = before != NULL ? (size_t)(before - text.data) + 1 : 0;
            CLEANUP(json_decrefp)
            json_t *entry = json_loadb((const char *)text.data + begin, end - begin, 0, NULL);
            if (json_is_object(entry) && is_wanted(arg, entry)) {
                json_array_append(into, entry);
                max--;
            }
            end = begin;
        }
    }
    return 0;
}
