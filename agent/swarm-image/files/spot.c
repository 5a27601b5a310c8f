/* spot.c - see spot.h. */
#include "agent/swarm-image/files/spot.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "agent/image/config.h"
#include "agent/swarm-image/files/tree.h"
#include "common/clock.h"
#include "common/fs.h"
#include "common/mem.h"
#include "common/reason.h"
#include "common/text/path.h"
#include "common/utf8.h"

#define LINKS_MAX   40                  /* the kernel's */
#define SECONDS_MAX INT64_C(9000000000) /* in nanoseconds it still fits */

static int not_found(int errno_value, const char *path, struct err *e)
{
    if (errno_value == ENOTDIR)
        return err_because(e, ERR_INVALID, REASON_NOT_A_DIRECTORY, "%s: not a directory", path);
    if (errno_value == ENAMETOOLONG || errno_value == ELOOP)
        return err_set(e, ERR_INVALID, "%s: %s", path, strerror(errno_value));
    return err_errno(e, errno_value, "%s", path);
}

int spot_find(struct spot *s, int root, const char *path, struct err *e)
{
    CLEANUP(freep) char *absolute = xasprintf("/%s", path);
    const char *last = strrchr(absolute, '/') + 1;
    size_t end = strlen(absolute);
    while (end > 1 && absolute[end - 1] == '/')
        end--;
    bool is_dot = end >= 2 && strncmp(absolute + end - 2, "/.", 2) == 0; /* also "dir/./" */
    *s = (struct spot){.path = path_clean(absolute)};
    const char *name = strrchr(s->path, '/') + 1;
    bool follows = is_dot || last[0] == '\0' || name[0] == '\0';
    CLEANUP(freep)
    char *dir = xstrndup(s->path, follows ? strlen(s->path) : (size_t)(name - s->path));
    s->name = follows ? "." : name;
    s->base = is_dot ? "." : name[0] != '\0' ? name : "/";
    s->dir = fs_open_in_root(root, dir, O_PATH, 0, NULL);
    if (s->dir < 0)
        return not_found(errno, dir, e);
    CLEANUP(closep) int fd = openat(s->dir, s->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &s->st) < 0)
        return not_found(errno, errno == ENOTDIR ? dir : s->path, e);
    return tree_is_of_kernel(fd) ? err_set(e, ERR_INVALID, "%s " TREE_OF_KERNEL, s->path) : 0;
}

void spot_done(struct spot *s)
{
    closep(&s->dir);
    free(s->path);
}

/* What the link at `path` says; NULL if it is none. */
static char *read_link(int root, const char *path)
{
    char target[TREE_PATH_MAX];
    CLEANUP(closep) int fd = fs_open_in_root(root, path, O_PATH | O_NOFOLLOW, 0, NULL);
    ssize_t n = fd >= 0 ? readlinkat(fd, "", target, sizeof(target)) : -1;
    return n > 0 ? xstrndup(target, (size_t)n) : NULL;
}

/* Only for telling: nothing is opened by what this returns. */
static char *follow_links(int root, const char *path)
{
    char *done = xstrdup("/");
    CLEANUP(freep) char *todo = xstrdup(path);
    unsigned links = 0;
    for (const char *at = todo; *(at += strspn(at, "/")) != '\0';) {
        size_t n = strcspn(at, "/");
        CLEANUP(freep) char *joined = xasprintf("%s/%.*s", done, (int)n, at);
        CLEANUP(freep) char *next = path_clean(joined);
        CLEANUP(freep) char *target = links < LINKS_MAX ? read_link(root, next) : NULL;
        at += n;
        if (target == NULL) {
            free(done);
            done = STEAL(next);
            continue;
        }
        links++;
        if (target[0] == '/')
            done[1] = '\0';
        char *rest = xasprintf("%s%s", target, at);
        free(todo);
        at = todo = rest;
    }
    return done;
}

/* io/fs.FileMode */
static uint32_t go_mode(mode_t m)
{
    const struct {
        bool is;
        unsigned bit;
    } bits[] = {{S_ISDIR(m), 31},         {S_ISLNK(m), 27},  {S_ISBLK(m) || S_ISCHR(m), 26},
                {S_ISFIFO(m), 25},        {S_ISSOCK(m), 24}, {(m & S_ISUID) != 0, 23},
                {(m & S_ISGID) != 0, 22}, {S_ISCHR(m), 21},  {(m & S_ISVTX) != 0, 20}};
    uint32_t mode = m & 0777;
    for (size_t i = 0; i < ARRAY_SIZE(bits); i++)
        mode |= (uint32_t)bits[i].is << bits[i].bit;
    return mode;
}

json_t *spot_json(const struct spot *s, int root)
{
    const struct timespec *t = &s->st.st_mtim;
    CLEANUP(freep) char *leads = S_ISLNK(s->st.st_mode) ? follow_links(root, s->path) : xstrdup("");
    CLEANUP(freep) char *target = utf8_mend(leads);
    int64_t ns =
        t->tv_sec >= 0 && t->tv_sec < SECONDS_MAX ? t->tv_sec * 1000000000 + t->tv_nsec : 0;
    return json_pack("{s:s s:I s:I s:s s:s}", "name", s->base, "size", (json_int_t)s->st.st_size,
                     "mode", (json_int_t)go_mode(s->st.st_mode), "mtime", time_rfc3339(ns).s,
                     "linkTarget", target);
}
