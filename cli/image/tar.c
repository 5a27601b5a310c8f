/* tar.c - see tar.h. */
#include "cli/image/tar.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"

#define WORDS_MAX 20

static void add_escaped(struct buf *b, const char *text, const char *special)
{
    for (; *text != '\0'; text++)
        buf_addf(b, "%s%c", strchr(special, *text) != NULL ? "\\" : "", *text);
}

/* Of names and of what hard links name; not of what symbolic links say. `from` is a directory, or
 * NULL for a first part. */
static char *transform(const char *from, const char *to)
{
    struct buf b = {0};
    buf_adds(&b, "--transform=s,^");
    if (from != NULL)
        add_escaped(&b, from, "\\,.[*^$");
    buf_adds(&b, from != NULL ? "/," : "[^/]*,");
    add_escaped(&b, to, "\\,&");
    buf_adds(&b, ",S");
    return buf_steal_str(&b);
}

static bool packs(const struct tar_plan *p)
{
    return p->name != NULL || p->names != NULL;
}

static char **words_of(const struct tar_plan *p)
{
    char **w = xcalloc(WORDS_MAX, sizeof(*w));
    size_t n = 0;
    w[n++] = xstrdup("tar");
    w[n++] = xstrdup(packs(p) ? "-cP" : "-x");
    w[n++] = xasprintf("--file=%s", p->file != NULL ? p->file : "-");
    w[n++] = xstrdup("--force-local");
    w[n++] = xstrdup("--numeric-owner");
    w[n++] = xstrdup("--no-unquote");
    w[n++] = xasprintf("--directory=%s", p->dir);
    if (p->rename != NULL)
        w[n++] = transform(NULL, p->rename);
    if (p->strip != NULL)
        w[n++] = transform(p->strip, "./");
    if (!packs(p)) {
        w[n++] = xstrdup("--warning=no-unknown-keyword");
        w[n++] = xstrdup("--warning=no-timestamp");
        w[n++] = xstrdup("--no-overwrite-dir");
        w[n++] = xstrdup(p->keeps_owners ? "--same-owner" : "--no-same-owner");
        w[n++] = xstrdup(p->keeps_owners ? "--same-permissions" : "--no-same-permissions");
        return w;
    }
    if (!p->keeps_owners) {
        w[n++] = xstrdup("--owner=0");
        w[n++] = xstrdup("--group=0");
    }
    if (p->compresses)
        w[n++] = xstrdup("--use-compress-program=gzip -1");
    if (p->names == NULL) {
        w[n++] = xasprintf("--add-file=%s", p->name);
        return w;
    }
    w[n++] = xstrdup("--no-recursion");
    w[n++] = xstrdup("--null");
    w[n++] = xstrdup("--files-from=-");
    return w;
}

static int open_names(const struct buf *names, int *ret_fd, struct err *e)
{
    *ret_fd = memfd_create("names", MFD_CLOEXEC);
    if (*ret_fd < 0)
        return err_errno(e, errno, "list the files for tar");
    int rv = fs_write_all(*ret_fd, names->data, names->len, e);
    return rv == 0 && lseek(*ret_fd, 0, SEEK_SET) < 0 ? err_errno(e, errno, "seek") : rv;
}

int tar_start(struct tar *t, const struct tar_plan *plan, struct err *e)
{
    posix_spawn_file_actions_t actions;
    int ends[2], theirs = packs(plan) ? STDOUT_FILENO : STDIN_FILENO;
    char *const env[] = {NULL}; /* no TAR_OPTIONS */
    CLEANUP(closep) int names = -1;
    if (plan->names != NULL && open_names(plan->names, &names, e) < 0)
        return e->code;
    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_errno(e, errno, "pipe");
    char **words = words_of(plan);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[theirs], theirs);
    if (names >= 0)
        posix_spawn_file_actions_adddup2(&actions, names, STDIN_FILENO);
    int rv = posix_spawnp(&t->pid, "tar", &actions, NULL, words, env);
    posix_spawn_file_actions_destroy(&actions);
    strv_free(words);
    close(ends[theirs]);
    t->fd = ends[1 - theirs];
    if (rv != 0)
        closep(&t->fd);
    signal(SIGPIPE, SIG_IGN); /* a tar that gives up is an error, not our end */
    return rv != 0 ? err_errno(e, rv, "start tar") : 0;
}

int tar_finish(struct tar *t, int rv, struct err *e)
{
    int status = -1;
    closep(&t->fd);
    while (waitpid(t->pid, &status, 0) < 0 && errno == EINTR)
        ;
    return rv < 0 || status == 0 ? rv : err_set(e, ERR_IO, "not all files were copied: tar failed");
}
