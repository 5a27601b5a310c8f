/* files.c - writes the operations of files.h as requests to swarm-image. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "agent/swarm-build/files/git_url.h"
#include "agent/swarm-build/files/operation.h"
#include "common/fs.h"
#include "common/mem.h"
#include "common/text/base64.h"

/* These return NULL for a text that is not UTF-8, and json_pack() passes that on. */

static json_t *strings_json(char *const *v)
{
    CLEANUP(json_decrefp) json_t *array = json_array();
    for (; v != NULL && *v != NULL; v++)
        if (json_array_append_new(array, json_string(*v)) < 0)
            return NULL;
    return STEAL(array);
}

/* null for NULL or "". */
static json_t *option_json(const char *text)
{
    return text != NULL && text[0] != '\0' ? json_string(text) : json_null();
}

static json_t *bytes_json(const void *p, size_t n)
{
    CLEANUP(freep) char *text = base64_encode(n > 0 ? p : "", n);
    return json_string(text);
}

static json_t *tree_json(const struct files_tree *t)
{
    if (t->context != NULL)
        return json_pack("{s:s, s:s*}", "context", t->context, "digest_cache", t->digest_cache);
    return json_pack("{s:o}", "layers", strings_json(t->layers));
}

static json_t *source_json(const struct files_source *s)
{
    if (s->content != NULL)
        return json_pack("{s:s, s:o}", "path", s->path, "content",
                         bytes_json(s->content, s->content_len));
    return json_pack("{s:o, s:s, s:b, s:b}", "tree", tree_json(&s->tree), "path", s->path,
                     "literal", s->is_literal, "unpack", s->unpack);
}

static json_t *selection_json(const struct files_selection *s)
{
    CLEANUP(json_decrefp) json_t *sources = json_array();
    for (size_t i = 0; i < s->sources_len; i++)
        if (json_array_append_new(sources, source_json(&s->sources[i])) < 0)
            return NULL;
    return json_pack("{s:O, s:o, s:b}", "sources", sources, "excludes", strings_json(s->excludes),
                     "parents", s->parents);
}

static json_t *base_json(const struct files_base *b)
{
    return json_pack("{s:o, s:s, s:o*}", "layers", strings_json(b->layers), "chain",
                     digest_is_none(&b->chain) ? "" : digest_text(&b->chain).s, "time_max",
                     b->clamps_times ? json_integer(b->time_max_s) : NULL);
}

static json_t *layer_json(const struct files_layer *f)
{
    const struct image_layer *l = &f->layer;
    return json_pack("{s:s, s:s, s:s, s:I, s:I, s:b, s:s}", "chain", digest_text(&l->chain).s,
                     "diff_id", digest_text(&l->diff_id).s, "blob", digest_text(&l->blob).s,
                     "blob_size", (json_int_t)l->blob_size, "size", (json_int_t)l->size,
                     "opaque_root", l->opaque_root, "dir", f->dir);
}

/* Takes both. */
static json_t *merge(json_t *a, json_t *b)
{
    if (json_object_update_new(a, b) == 0)
        return a;
    json_decref(a);
    return NULL;
}

struct files_op *files_unpack_context(struct files_workspace *w, void (*drained)(void *arg),
                                      files_cb done, void *arg)
{
    return files_op_start(w, "context", json_object(), drained, done, arg);
}

enum files_remote_kind files_remote_kind(const char *text, bool is_context)
{
    if (git_url_is_repository(text) || (is_context && git_url_is_github_shorthand(text)))
        return FILES_REMOTE_GIT;
    return strncmp(text, "http://", 7) == 0 || strncmp(text, "https://", 8) == 0 ? FILES_REMOTE_HTTP
                                                                                 : FILES_NOT_REMOTE;
}

static struct files_op *clone_repository(struct files_workspace *w, const struct files_remote *r,
                                         files_cb done, void *arg)
{
    CLEANUP(git_url_done) struct git_url u = {0};
    struct err e = {0};
    if (git_url_parse(&u, r->url, r->checksum, &e) < 0)
        return files_op_fail(w, &e, done, arg);
    json_t *details = json_pack(
        "{s:s, s:o, s:o, s:o, s:b, s:b, s:o, s:o}", "url", u.remote, "ref", option_json(u.ref),
        "subdir", option_json(u.subdir), "checksum", option_json(u.checksum), "keep_git_dir",
        u.keeps_git_dir || r->keep_git_dir, "submodules", !u.skips_submodules, "authorization",
        option_json(r->authorization), "ssh_agent", option_json(r->ssh_agent));
    return files_op_start(w, "clone", details, NULL, done, arg);
}

struct files_op *files_fetch(struct files_workspace *w, const struct files_remote *remote,
                             files_cb done, void *arg)
{
    enum files_remote_kind kind = files_remote_kind(remote->url, remote->is_context);
    struct err e = {0};
    if (kind == FILES_NOT_REMOTE)
        err_set(&e, ERR_INVALID,
                "a remote source must be an HTTP or HTTPS URL or a git repository");
    else if (remote->authorization != NULL && strpbrk(remote->authorization, "\r\n") != NULL)
        err_set(&e, ERR_INVALID, "the secret for the Authorization header has a line break");
    if (e.code < 0)
        return files_op_fail(w, &e, done, arg);
    if (kind == FILES_REMOTE_GIT)
        return clone_repository(w, remote, done, arg);
    json_t *details = json_pack("{s:s, s:b, s:o, s:o}", "url", remote->url, "is_context",
                                remote->is_context, "checksum", option_json(remote->checksum),
                                "authorization", option_json(remote->authorization));
    return files_op_start(w, "download", details, NULL, done, arg);
}

int files_read(const char *context_dir, const char *path, size_t bytes_max, struct buf *ret,
               struct err *e)
{
    struct stat st;
    CLEANUP(closep) int root = open(context_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (root < 0)
        return err_errno(e, errno, "open %s", context_dir);
    /* A look first: opening a FIFO or a device has effects. */
    CLEANUP(closep) int found = fs_open_in_root(root, path, O_PATH, 0, e);
    if (found < 0)
        return found;
    if (fstat(found, &st) < 0 || !S_ISREG(st.st_mode))
        return err_set(e, ERR_INVALID, "%s is not a regular file", path);
    if ((uint64_t)st.st_size > bytes_max)
        return err_set(e, ERR_LIMIT, "%s is larger than %zu bytes", path, bytes_max);
    CLEANUP(closep) int fd = fs_open_in_root(root, path, O_RDONLY | O_NONBLOCK | O_NOCTTY, 0, e);
    return fd < 0 ? fd : fs_read_fd(fd, bytes_max, ret, e);
}

struct files_op *files_apply_ignore(struct files_workspace *w, const char *context_dir,
                                    const struct buf *dockerignore, files_cb done, void *arg)
{
    json_t *details = json_pack("{s:s, s:o}", "context", context_dir, "patterns",
                                bytes_json(dockerignore->data, dockerignore->len));
    return files_op_start(w, "ignore", details, NULL, done, arg);
}

struct files_op *files_checksum(struct files_workspace *w, const struct files_selection *selection,
                                files_cb done, void *arg)
{
    return files_op_start(w, "checksum", selection_json(selection), NULL, done, arg);
}

struct files_op *files_copy(struct files_workspace *w, const struct files_copy *copy, files_cb done,
                            void *arg)
{
    json_t *details =
        json_pack("{s:o, s:s, s:o, s:o, s:b, s:b}", "base", base_json(&copy->base), "destination",
                  copy->destination, "chown", option_json(copy->chown), "chmod",
                  option_json(copy->chmod), "link", copy->link, "replaces", copy->replaces);
    return files_op_start(w, "copy", merge(details, selection_json(&copy->selection)), NULL, done,
                          arg);
}

struct files_op *files_mkdir(struct files_workspace *w, const struct files_base *base,
                             const char *path, const char *owner, files_cb done, void *arg)
{
    json_t *details = json_pack("{s:o, s:s, s:o}", "base", base_json(base), "destination", path,
                                "chown", option_json(owner));
    return files_op_start(w, "mkdir", details, NULL, done, arg);
}

struct files_op *files_commit_upper(struct files_workspace *w, const struct files_upper *upper,
                                    files_cb done, void *arg)
{
    json_t *details = json_pack("{s:o, s:s, s:I, s:o}", "base", base_json(&upper->base), "dir",
                                upper->dir, "id_base", (json_int_t)upper->id_base, "mount_points",
                                strings_json(upper->mount_points));
    return files_op_start(w, "commit", details, NULL, done, arg);
}

struct files_op *files_publish(struct files_workspace *w, const struct files_layer *layers,
                               size_t n, files_cb done, void *arg)
{
    json_t *array = json_array();
    for (size_t i = 0; i < n; i++)
        json_array_append_new(array, layer_json(&layers[i]));
    return files_op_start(w, "publish", json_pack("{s:o}", "layers", array), NULL, done, arg);
}

struct files_op *files_export_tree(struct files_workspace *w, const struct files_export *what,
                                   files_cb done, void *arg)
{
    const struct files_source source = {.tree = what->tree, .path = what->path, .is_literal = true};
    json_t *details =
        merge(json_pack("{s:b, s:o, s:o}", "tar", what->format == FILES_TAR, "chown",
                        option_json(what->chown), "user_layers", strings_json(what->user_layers)),
              selection_json(&(struct files_selection){&source, 1, NULL, false}));
    return files_op_start(w, "export", details, NULL, done, arg);
}
