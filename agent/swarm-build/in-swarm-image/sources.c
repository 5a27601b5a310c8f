/* sources.c - see sources.h. */
#include "agent/swarm-build/in-swarm-image/sources.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/swarm-build/in-swarm-image/layer_stack.h"
#include "agent/swarm-image/files/pack.h"
#include "agent/swarm-image/files/tree.h"
#include "agent/swarm-image/files/untar.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "common/text/dockerignore.h"
#include "common/text/path.h"

#define PARENTS_PIVOT "/./"

/* The walk of one source. */
struct walk {
    const struct source_visitor *visitor;
    int root;
    bool is_context;
    const struct dockerignore *excludes;
    const struct dockerignore *unwanted; /* with --parents: all but the rest of the path */
    const char *wanted;                  /* that rest */
    struct source_file common;           /* what all its files have in common */
};

/* A directory that the walk is in. */
struct frame {
    struct frame *parent;
    struct source_file file;
    unsigned depth;
    bool is_entered; /* the visitor has seen it */
};

/* ---------------------------------------------------------------- in the main process */

/* Makes the source an ordinary file in a context of its own. */
static int write_here_document(const struct job *job, FilesSource *source, size_t index,
                               struct err *e)
{
    CLEANUP(freep) char *clean = path_clean(source->path);
    CLEANUP(freep) char *dir = xasprintf("%s/text-%zu", job->tmp, index);
    const char *name = strrchr(clean, '/') + 1;
    CLEANUP(freep) char *path = xasprintf("%s/%s", dir, name);
    if (fs_mkdirs(dir, 0755, e) < 0)
        return e->code;
    CLEANUP(closep) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0)
        return err_errno(e, errno, "create the here-document \"%s\"", name);
    field_set(&source->context, dir);
    field_set(&source->path, name);
    source->is_literal = true;
    return fs_write_all(fd, source->content.data, source->content.len, e);
}

static bool is_same_tree(const FilesSource *a, const FilesSource *b)
{
    bool is_same = strcmp(a->context, b->context) == 0 && a->n_layers == b->n_layers;
    for (size_t i = 0; is_same && i < a->n_layers; i++)
        is_same = strcmp(a->layers[i], b->layers[i]) == 0;
    return is_same;
}

int sources_mount(struct confined *c, FilesRequest *selection, struct err *e)
{
    for (size_t i = 0; i < selection->n_sources; i++) {
        FilesSource *source = selection->sources[i];
        if (source->has_content && write_here_document(c->job, source, i, e) < 0)
            return e->code;
        if (i == 0 || !is_same_tree(source, selection->sources[i - 1])) {
            CLEANUP(freep) char *target = xasprintf("/source-%zu", i);
            if (source->context[0] != '\0')
                confined_bind(c, target, source->context, CONFINED_READ);
            else
                confined_overlay(c, target, source->layers, source->n_layers, NULL);
        }
        field_set(&source->root, c->mounts[c->mounts_len - 1].target);
    }
    return 0;
}

/* ---------------------------------------------------------------- below a match */

static int enter_with_parents(const struct walk *w, struct frame *f, struct err *e)
{
    if (f == NULL || f->is_entered)
        return 0;
    if (enter_with_parents(w, f->parent, e) < 0)
        return e->code;
    f->is_entered = true;
    return w->visitor->enter(w->visitor->arg, &f->file, e);
}

static bool may_select_below(const struct dockerignore *d, const char *path)
{
    return !dockerignore_excludes(d, path) || dockerignore_may_include_below(d, path);
}

static int visit(const struct walk *w, struct frame *f, struct err *e);

/* With --parents, a link that the source names on the way, such as /lib, counts as its directory.
 */
static int visit_child(const struct walk *w, struct frame *f, struct err *e)
{
    struct source_file *file = &f->file;
    size_t n = strlen(file->path);
    if (!S_ISLNK(file->st.st_mode) || w->wanted == NULL || strncmp(w->wanted, file->path, n) != 0 ||
        w->wanted[n] != '/')
        return visit(w, f, e);
    CLEANUP(freep) char *path = path_resolve(file->match, file->path);
    CLEANUP(closep) int dir = fs_open_in_root(w->root, path, O_RDONLY | O_DIRECTORY, 0, NULL);
    if (dir < 0 || fstat(dir, &file->st) < 0)
        return 0;
    file->dir = dir;
    file->name = ".";
    return visit(w, f, e);
}

static int visit_children(const struct walk *w, struct frame *f, struct err *e)
{
    char **names = NULL;
    if (f->depth >= TREE_DEPTH_MAX)
        return err_set(e, ERR_LIMIT, "%.200s...: more than %d directories deep", f->file.path,
                       TREE_DEPTH_MAX);
    CLEANUP(closep) int dir = source_open(&f->file, e);
    int rv = dir < 0 ? dir : pack_names(dir, -1, &names, e);
    for (char **name = names; rv == 0 && *name != NULL; name++) {
        CLEANUP(freep)
        char *path = xasprintf("%s%s%s", f->file.path, f->depth > 0 ? "/" : "", *name);
        struct frame child = {.parent = f, .file = w->common, .depth = f->depth + 1};
        child.file.match = f->file.match;
        child.file.path = path;
        child.file.dir = dir;
        child.file.name = *name;
        if (fstatat(dir, *name, &child.file.st, AT_SYMLINK_NOFOLLOW) == 0)
            rv = visit_child(w, &child, e);
        else if (errno != ENOENT) /* overlayfs lists the whiteouts of an unmerged directory */
            rv = err_errno(e, errno, "stat %s", path);
    }
    strv_free(names);
    return rv;
}

static int visit(const struct walk *w, struct frame *f, struct err *e)
{
    struct source_file *file = &f->file;
    mode_t mode = file->st.st_mode;
    if (S_ISSOCK(mode) || S_ISCHR(mode) || S_ISBLK(mode))
        return 0; /* no layer has them */
    if (w->is_context) {
        file->st.st_uid = 0;
        file->st.st_gid = 0;
    }
    file->is_only_parent = dockerignore_excludes(w->excludes, file->path) ||
                           dockerignore_excludes(w->unwanted, file->path);
    int rv = file->is_only_parent ? 0 : enter_with_parents(w, f, e);
    if (rv != 0 || !S_ISDIR(mode))
        return rv < 0 ? rv : 0;
    if (file->is_only_parent &&
        (!may_select_below(w->excludes, file->path) || !may_select_below(w->unwanted, file->path)))
        return 0;
    if (visit_children(w, f, e) < 0)
        return e->code;
    return f->is_entered && w->visitor->leave != NULL ? w->visitor->leave(w->visitor->arg, file, e)
                                                      : 0;
}

/* ---------------------------------------------------------------- finding the matches */

static int not_found(const struct walk *w, const char *path, struct err *e)
{
    return err_set(e, ERR_NOT_FOUND, "\"%s\": not found in %s", path,
                   w->is_context ? "the build context, or excluded by .dockerignore"
                                 : "the stage or image that it is taken from");
}

/* `path` has no link, except perhaps its last name. */
static int visit_match(const struct walk *w, const char *match, const char *path, struct err *e)
{
    struct frame top = {.file = w->common};
    const char *slash = strrchr(path, '/');
    CLEANUP(freep) char *parent = xstrndup(path, (size_t)(slash - path) + 1);
    if (layer_stack_stat((struct layer_stack){&w->root, 1}, path, &top.file.st) < 0)
        return not_found(w, match, e);
    CLEANUP(closep) int dir = fs_open_in_root(w->root, parent, O_RDONLY | O_DIRECTORY, 0, e);
    if (dir < 0)
        return dir;
    top.file.match = match;
    top.file.path = "";
    top.file.dir = dir;
    top.file.is_tree_root = slash[1] == '\0';
    top.file.name = top.file.is_tree_root ? "." : slash + 1;
    return visit(w, &top, e);
}

static int visit_plain(const struct walk *w, const char *path, struct err *e)
{
    CLEANUP(freep) char *real = layer_stack_resolve((struct layer_stack){&w->root, 1}, path, e);
    return real == NULL ? e->code : visit_match(w, path, real, e);
}

/* The first wildcard of `path`, or its end. */
static const char *find_wildcard(const char *path)
{
    for (; *path != '\0' && strchr("*?[", *path) == NULL; path++)
        if (*path == '\\' && path[1] != '\0')
            path++;
    return path;
}

/* A link that leads nowhere must not fail `COPY * /`: it is taken as it is. */
static int visit_wildcard_match(const struct walk *w, const char *path, struct err *e)
{
    const struct layer_stack tree = {&w->root, 1};
    struct stat st;
    if (dockerignore_excludes(w->excludes, strrchr(path, '/') + 1) ||
        layer_stack_stat(tree, path, &st) < 0)
        return 0;
    CLEANUP(freep) char *real = layer_stack_resolve(tree, path, NULL);
    bool leads_somewhere = real != NULL && layer_stack_stat(tree, real, &st) >= 0;
    return visit_match(w, path, leads_somewhere ? real : path, e);
}

/* Matches the first name of `patterns` in `dir_path`, which has no link and is "" for the root. */
static int visit_wildcards(const struct walk *w, const char *dir_path, const char *patterns,
                           struct err *e)
{
    size_t n = strcspn(patterns, "/");
    char **names = NULL;
    struct stat st;
    CLEANUP(dockerignore_freep) struct dockerignore *matcher = NULL;
    CLEANUP(freep)
    char *pattern = xasprintf("%s%.*s", *patterns == '!' ? "\\" : "", (int)n, patterns);
    const char *path = dir_path[0] != '\0' ? dir_path : "/";
    if (dockerignore_new(&matcher, (char *[]){pattern, NULL}, e) < 0)
        return e->code;
    if (layer_stack_stat((struct layer_stack){&w->root, 1}, path, &st) < 0 || !S_ISDIR(st.st_mode))
        return 0;
    CLEANUP(closep) int dir = fs_open_in_root(w->root, path, O_RDONLY | O_DIRECTORY, 0, e);
    int rv = dir < 0 ? dir : pack_names(dir, -1, &names, e);
    for (char **name = names; rv == 0 && *name != NULL; name++) {
        if (!dockerignore_excludes(matcher, *name))
            continue;
        CLEANUP(freep) char *found = xasprintf("%s/%s", dir_path, *name);
        rv = patterns[n] != '\0' ? visit_wildcards(w, found, patterns + n + 1, e)
                                 : visit_wildcard_match(w, found, e);
    }
    strv_free(names);
    return rv;
}

static int visit_pattern(const struct walk *w, const char *path, struct err *e)
{
    const char *wildcard = find_wildcard(path);
    if (*wildcard == '\0')
        return visit_plain(w, path, e);
    const char *slash = memrchr(path, '/', (size_t)(wildcard - path));
    CLEANUP(freep) char *plain = xstrndup(path, (size_t)(slash - path));
    CLEANUP(freep) char *real = layer_stack_resolve((struct layer_stack){&w->root, 1}, plain, e);
    return real == NULL ? e->code : visit_wildcards(w, real[1] != '\0' ? real : "", slash + 1, e);
}

static int visit_with_parents(struct walk *w, const char *written, struct err *e)
{
    const char *pivot = strstr(written, PARENTS_PIVOT);
    CLEANUP(freep) char *before = xstrndup(written, pivot != NULL ? (size_t)(pivot - written) : 0);
    CLEANUP(freep) char *base = path_clean(before);
    CLEANUP(freep) char *rest = path_clean(pivot != NULL ? pivot + strlen(PARENTS_PIVOT) : written);
    CLEANUP(freep) char *whole = path_resolve(base, rest + 1);
    CLEANUP(freep) char *wanted = xasprintf("!%s", rest + 1);
    CLEANUP(dockerignore_freep) struct dockerignore *unwanted = NULL;
    if (*find_wildcard(whole) == '\0') {
        CLEANUP(closep) int fd = fs_open_in_root(w->root, whole, O_PATH | O_NOFOLLOW, 0, NULL);
        if (fd < 0)
            return not_found(w, whole, e);
    }
    if (rest[1] != '\0' && dockerignore_new(&unwanted, (char *[]){"*", wanted, NULL}, e) < 0)
        return e->code;
    w->unwanted = unwanted;
    w->wanted = rest + 1;
    int rv = visit_pattern(w, base, e);
    w->unwanted = NULL;
    w->wanted = NULL;
    return rv;
}

static int walk_source(struct walk *w, const FilesRequest *selection, size_t index, struct err *e)
{
    const FilesSource *source = selection->sources[index];
    CLEANUP(freep) char *path = path_clean(source->path);
    CLEANUP(closep) int root = open(source->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (root < 0)
        return err_errno(e, errno, "open the source of %s", path);
    w->root = root;
    w->is_context = source->context[0] != '\0';
    w->common = (struct source_file){
        .source = index,
        .may_unpack = source->unpack,
        .has_digest_cache = source->digest_cache[0] != '\0',
    };
    if (source->is_literal)
        return visit_plain(w, path, e);
    if (selection->parents)
        return visit_with_parents(w, source->path, e);
    return visit_pattern(w, path, e);
}

int sources_walk(const FilesRequest *selection, const struct source_visitor *visitor, struct err *e)
{
    CLEANUP(dockerignore_freep) struct dockerignore *excludes = NULL;
    CLEANUP(freep) char **patterns = xcalloc(selection->n_excludes + 1, sizeof(*patterns));
    for (size_t i = 0; i < selection->n_excludes; i++)
        patterns[i] = selection->excludes[i];
    if (dockerignore_new(&excludes, patterns, e) < 0)
        return err_wrap(e, "--exclude");
    struct walk w = {.visitor = visitor, .excludes = excludes};
    for (size_t i = 0; i < selection->n_sources; i++)
        if (walk_source(&w, selection, i, e) < 0)
            return e->code;
    return 0;
}

/* ---------------------------------------------------------------- one file */

int source_open(const struct source_file *f, struct err *e)
{
    int fd = openat(f->dir, f->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return fd < 0 ? err_errno(e, errno, "open %s in %s", f->name, f->match) : fd;
}

char *source_read_link(const struct source_file *f, struct err *e)
{
    char target[PATH_MAX];
    ssize_t n = readlinkat(f->dir, f->name, target, sizeof(target));
    if (n < 0) {
        err_errno(e, errno, "read the link %s in %s", f->name, f->match);
        return NULL;
    }
    return xstrndup(target, (size_t)n);
}

int source_xattrs(int fd, source_xattr_fn each, void *arg, struct err *e)
{
    if (flistxattr(fd, NULL, 0) <= 0)
        return 0;
    CLEANUP(freep) char *names = xmalloc(XATTR_LIST_MAX);
    CLEANUP(freep) char *value = xmalloc(XATTR_SIZE_MAX);
    ssize_t len = flistxattr(fd, names, XATTR_LIST_MAX);
    for (ssize_t at = 0; at < len; at += (ssize_t)strlen(names + at) + 1) {
        const char *name = names + at;
        ssize_t n = untar_takes_xattr(name) ? fgetxattr(fd, name, value, XATTR_SIZE_MAX) : -1;
        if (n >= 0 && each(arg, name, value, (size_t)n, e) < 0)
            return e->code;
    }
    return 0;
}
