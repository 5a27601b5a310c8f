/* tar.c - see tar.h. */
#include "cli/image/tar.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/json.h"
#include "common/mem.h"

#define WORDS_MAX 16

static void add_escaped(struct buf *b, const char *text, const char *special)
{
    for (; *text != '\0'; text++)
        buf_addf(b, "%s%c", strchr(special, *text) != NULL ? "\\" : "", *text);
}

/* Of names and of what hard links name; not of what symbolic links say. `from` NULL: a first part.
 */
static char *transform(const char *from, const char *to)
{
    struct buf b = {0};
    buf_adds(&b, "--transform=s,^");
    if (from != NULL)
        add_escaped(&b, from, "\\,.[*^$");
    buf_adds(&b, from != NULL ? "$," : "[^/]*,");
    add_escaped(&b, to, "\\,&");
    buf_adds(&b, ",S");
    return buf_steal_str(&b);
}

static char **words_of(const struct tar_plan *p)
{
    char **w = xcalloc(WORDS_MAX, sizeof(*w));
    size_t n = 0;
    w[n++] = xstrdup("tar");
    w[n++] = xstrdup(p->name != NULL ? "-cPf-" : "-xf-");
    w[n++] = xstrdup("--numeric-owner");
    w[n++] = xstrdup("--no-unquote");
    w[n++] = xasprintf("--directory=%s", p->dir);
    if (p->rename != NULL)
        w[n++] = transform(NULL, p->rename);
    if (p->more != NULL)
        w[n++] = transform(p->more, p->more_as);
    if (p->name == NULL) {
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
    w[n++] = xasprintf("--add-file=%s", p->name);
    if (p->more != NULL)
        w[n++] = xasprintf("--add-file=%s", p->more);
    return w;
}

int tar_start(struct tar *t, const struct tar_plan *plan, struct err *e)
{
    posix_spawn_file_actions_t actions;
    int ends[2], theirs = plan->name != NULL ? STDOUT_FILENO : STDIN_FILENO;
    char *const env[] = {NULL}; /* no TAR_OPTIONS */
    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_errno(e, errno, "pipe");
    char **words = words_of(plan);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[theirs], theirs);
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
