/* context.c - see context.h; and .dockerignore. */
#include "agent/swarm-build/in-swarm-image/context.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/swarm-image/files/confined.h"
#include "agent/swarm-image/files/pack.h"
#include "agent/swarm-image/layers/blobs.h"
#include "agent/swarm-image/layers/inflate.h"
#include "agent/swarm-image/layers/unpack.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/dockerignore.h"

#define HEAD_BYTES           512
#define PLAIN_TEXT_BYTES_MAX (16u << 20)
#define CONTEXT              "/context"

/* A tar's header has NULs. Text has none, unless it is UTF-16, which has a byte order mark. */
static bool is_archive(const char *head, size_t n)
{
    if (n >= 2 && (memcmp(head, "\xff\xfe", 2) == 0 || memcmp(head, "\xfe\xff", 2) == 0))
        return false;
    return n == 0 || inflate_is_compressed(head, n) || memchr(head, '\0', n) != NULL;
}

static int receive_dockerfile(const struct job *job, struct err *e)
{
    CLEANUP(buf_done) struct buf text = {0};
    if (fs_read_fd(STDIN_FILENO, PLAIN_TEXT_BYTES_MAX, &text, e) < 0)
        return err_wrap(e, "the context is not a tar archive; read it as a Dockerfile");
    CLEANUP(closep) int fd = blob_tmp(job, "context/Dockerfile", e);
    return fd < 0 ? fd : fs_write_all(fd, text.data, text.len, e);
}

int context_receive(const struct job *job, FilesResult *ret, struct err *e)
{
    CLEANUP(freep) char *dir = xasprintf("%s/context", job->tmp);
    char head[HEAD_BYTES];
    ssize_t n = pread(STDIN_FILENO, head, sizeof(head), 0);
    if (n < 0 && errno == ESPIPE)
        n = recv(STDIN_FILENO, head, sizeof(head), MSG_PEEK);
    if (n < 0)
        return err_errno(e, errno, "read the context");
    bool is_tar = is_archive(head, (size_t)n);
    if (fs_mkdirs(dir, 0755, e) < 0 ||
        (is_tar ? unpack_stdin(job, dir, e) : receive_dockerfile(job, e)) < 0)
        return e->code;
    field_set(&ret->path, dir);
    field_set(&ret->name, is_tar ? NULL : "Dockerfile");
    return 0;
}

int operation_context(struct job *job, FilesRequest *r, FilesResult *ret, struct err *e)
{
    (void)r;
    return context_receive(job, ret, e);
}

/* ---------------------------------------------------------------- .dockerignore */

static int prune_children(const struct dockerignore *ignore, int dir, const char *prefix,
                          struct err *e);

static int prune(const struct dockerignore *ignore, int dir, const char *name, const char *path,
                 struct err *e)
{
    bool is_excluded = dockerignore_excludes(ignore, path);
    CLEANUP(closep) int below = -1;
    if ((!is_excluded || dockerignore_may_include_below(ignore, path)) &&
        pack_open_dir(dir, name, &below, e) < 0)
        return e->code;
    if (below < 0)
        return is_excluded ? fs_remove_tree(dir, name, e) : 0;
    CLEANUP(freep) char *prefix = xasprintf("%s/", path);
    if (prune_children(ignore, below, prefix, e) < 0)
        return e->code;
    if (is_excluded && unlinkat(dir, name, AT_REMOVEDIR) < 0 && errno != ENOTEMPTY)
        return err_errno(e, errno, "remove %s", path);
    return 0;
}

/* Each level holds a descriptor, so the sandbox's limit of them bounds the depth. */
static int prune_children(const struct dockerignore *ignore, int dir, const char *prefix,
                          struct err *e)
{
    char **names = NULL;
    int rv = pack_names(dir, -1, &names, e);
    for (char **name = names; rv == 0 && *name != NULL; name++) {
        CLEANUP(freep) char *path = xasprintf("%s%s", prefix, *name);
        rv = prune(ignore, dir, *name, path, e);
    }
    strv_free(names);
    return rv;
}

static int prune_in_child(void *arg, struct confined_result *ret, struct err *e)
{
    const ProtobufCBinaryData *text = arg;
    CLEANUP(dockerignore_freep) struct dockerignore *ignore = NULL;
    (void)ret;
    if (dockerignore_parse(&ignore, text->len > 0 ? (char *)text->data : "", text->len, e) < 0)
        return err_wrap(e, ".dockerignore");
    CLEANUP(closep) int root = open(CONTEXT, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return root < 0 ? err_errno(e, errno, "open the context") : prune_children(ignore, root, "", e);
}

int operation_ignore(struct job *job, FilesRequest *r, FilesResult *ret, struct err *e)
{
    CLEANUP(confined_done) struct confined c = {.job = job, .kind = SANDBOX_INSIDE};
    (void)ret;
    confined_bind(&c, CONTEXT, r->dir, CONFINED_WRITE);
    return confined_run(&c, prune_in_child, &r->dockerignore, e);
}
