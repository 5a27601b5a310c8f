/* files.h - everything that a build does with files: contexts, checksums, COPY, layers, exports.
 *
 * Each operation runs in a process that one long-lived `swarm-image build` forks for it, so none
 * blocks the loop or pays for a program start. An operation copies its arguments. Its callback
 * comes once, from the loop, also after a cancel or a close (with ERR_CANCELED); the
 * `struct files_op *` is valid until then. Operations of one workspace may run at the same time.
 *
 * A new layer is *staged* in the build's workspace, where later steps can use it at once.
 * files_publish() syncs the disk once and only then gives layers their names in the image store. */
#ifndef AGENT_SWARM_BUILD_FILES_H
#define AGENT_SWARM_BUILD_FILES_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/image/image.h"
#include "common/buf.h"
#include "common/err.h"

struct files;
struct files_workspace;
struct files_op;
struct loop;

/* ---- the process, and one build's workspace ---- */

/* Starts swarm-image, and starts it again if it dies. Borrows `loop`, which is libuv's. */
struct files *files_new(struct loop *loop, const char *swarm_image_path);
/* Those that are closed count until they are deleted. */
bool files_has_workspaces(const struct files *f);
/* Every workspace must have been closed. */
void files_close(struct files *f, void (*closed)(void *arg), void *arg);

struct files_workspace_options {
    const char *store; /* <data_root>/image */
    const char *dir;   /* created if missing; on the file system of `store`; this build's alone */
    json_t *proxies;   /* {"http","https","no_proxy"} or NULL, as in swarm-image/job/job.h */
    json_t *limits;    /* overrides of swarm-image/job/limits.h, or NULL */
};

int files_workspace_open(struct files_workspace **ret, struct files *f,
                         const struct files_workspace_options *options, struct err *e);
/* Cancels its operations, deletes `dir` with all contexts, downloads, exports and staged layers,
 * then calls `closed`, which may be NULL. */
void files_workspace_close(struct files_workspace *w, void (*closed)(void *arg), void *arg);

/* ---- results ---- */

struct files_layer {
    struct image_layer layer;
    const char *dir; /* an overlayfs lower directory: in the workspace, or in the store */
};

/* Borrowed for the callback. Each operation says which members it sets. */
struct files_result {
    const char *path; /* in the workspace */
    const char *name;
    struct digest digest;
    int64_t bytes;
    uint64_t matches;
    const struct files_layer *layers;
    size_t layers_len;
};

/* `result` is NULL if `rv` is an error. */
typedef void (*files_cb)(void *arg, int rv, const struct err *e, const struct files_result *result);

void files_cancel(struct files_op *op);

/* ---- contexts and remote sources ---- */

/* Unpacks a tar, plain or compressed, that comes through files_feed(). Sets `path`, the directory,
 * and `bytes`. If the stream is no archive it becomes the file "Dockerfile" in that directory, and
 * `name` is set to that. `done` may come before the stream has ended, if it is an error. */
struct files_op *files_unpack_context(struct files_workspace *w, void (*drained)(void *arg),
                                      files_cb done, void *arg);
/* Copies `n` bytes and returns how many are queued. Above FILES_FEED_HIGH, stop reading the source
 * until `drained` is called. */
#define FILES_FEED_HIGH (1u << 20)
size_t files_feed(struct files_op *op, const void *p, size_t n);
void files_feed_end(struct files_op *op);

enum files_remote_kind {
    FILES_NOT_REMOTE,
    FILES_REMOTE_HTTP,
    FILES_REMOTE_GIT, /* git://, ssh://, user@host:path, http(s)://....git[#ref[:dir]] */
};

/* What an ADD source or a context is. "github.com/..." is a repository only as a context. */
enum files_remote_kind files_remote_kind(const char *text, bool is_context);

struct files_remote {
    const char *url;
    bool is_context;           /* an HTTP answer is treated as by files_unpack_context() */
    const char *checksum;      /* "sha256:<hex>" of a download, or a commit's prefix; or NULL */
    bool keep_git_dir;         /* ADD --keep-git-dir */
    const char *authorization; /* value of that header for the URL's own host, or NULL */
    const char *ssh_agent;     /* for git over SSH: a socket that any user may open, or NULL */
};

/* Sets `path`, a new directory; `digest`, which identifies the content; and for a download that is
 * no context, `name`: the one file in that directory. */
struct files_op *files_fetch(struct files_workspace *w, const struct files_remote *remote,
                             files_cb done, void *arg);

/* Reads a small regular file of a context, such as a Dockerfile, at once. Symbolic links are
 * resolved inside `context_dir`. ERR_NOT_FOUND if there is none, ERR_LIMIT if it is too large. */
int files_read(const char *context_dir, const char *path, size_t bytes_max, struct buf *ret,
               struct err *e);

/* Deletes from a context what `dockerignore`, the text of such a file, excludes. */
struct files_op *files_apply_ignore(struct files_workspace *w, const char *context_dir,
                                    const struct buf *dockerignore, files_cb done, void *arg);

/* ---- sources ---- */

/* Files to read, which must not change while an operation uses them. Zeroed: `scratch`. */
struct files_tree {
    const char *context; /* a plain directory, whose files count as root's; or else */
    char *const *layers; /* lower directories, topmost first, NULL-terminated */
    /* For a context that outlives the build: a file, outside it, in which files_checksum() keeps
     * the digests of unchanged files. Created if missing; delete it with the context. Or NULL. */
    const char *digest_cache;
};

struct files_source {
    struct files_tree tree;
    const char *path;    /* from the tree's root; for a here-document, its name */
    bool is_literal;     /* `path` has no wildcards, and --parents does not apply */
    bool unpack;         /* a tar archive is unpacked, as by ADD */
    const char *content; /* a here-document instead of a tree; else NULL */
    size_t content_len;
};

struct files_selection {
    const struct files_source *sources;
    size_t sources_len;
    char *const *excludes; /* --exclude; NULL or NULL-terminated */
    bool parents;          /* --parents */
};

/* Sets `digest`, over the names, contents, modes, owners, links and extended attributes of what is
 * selected, but not the times; and `matches`, the number of paths that the sources matched. A
 * source without wildcards that does not exist is ERR_NOT_FOUND. Layers never change, so for them
 * the caller may remember the answer by chain id and selection. */
struct files_op *files_checksum(struct files_workspace *w, const struct files_selection *selection,
                                files_cb done, void *arg);

/* ---- layers ----
 *
 * These three set `layers` to one staged layer, or `layers_len` to 0 if nothing changed. */

/* What a new layer goes on top of. Zeroed: `scratch`. */
struct files_base {
    char *const *layers; /* lower directories, topmost first, NULL-terminated */
    struct digest chain; /* of the topmost layer */
    bool clamps_times;   /* no file of the new layer is newer than `time_max_s` */
    int64_t time_max_s;
};

struct files_copy {
    struct files_base base;
    struct files_selection selection;
    const char
        *destination;  /* absolute; ends in "/" if it was written with "/" or "/." or as "." */
    const char *chown; /* "user[:group]", names or numbers; NULL or "": unchanged */
    const char *chmod; /* octal or symbolic; NULL or "": unchanged */
    bool link;         /* --link */
    bool replaces;     /* below a copied directory, files and directories replace each other */
};

struct files_op *files_copy(struct files_workspace *w, const struct files_copy *copy, files_cb done,
                            void *arg);

/* WORKDIR: creates the missing directories of `path`, owned by `owner` (as `chown` above), or by
 * root if there is no such user. */
struct files_op *files_mkdir(struct files_workspace *w, const struct files_base *base,
                             const char *path, const char *owner, files_cb done, void *arg);

struct files_upper {
    struct files_base base;
    /* The upper directory of a RUN, on the store's file system, no longer mounted. It is moved
     * away. Mount it with redirect_dir=off,metacopy=off,index=off, and with `volatile`, without
     * which the unmount syncs the whole file system. */
    const char *dir;
    uint32_t id_base; /* the host's id of the container's root; 0 without a user namespace */
    /* Every target that something was mounted on (/proc, /dev, /etc/hosts, RUN --mount, ...),
     * absolute, NULL-terminated. What was created only to mount on is left out. */
    char *const *mount_points;
};

struct files_op *files_commit_upper(struct files_workspace *w, const struct files_upper *upper,
                                    files_cb done, void *arg);

/* Moves staged layers and their blobs into the store, durably; layers that are there already are
 * passed through. No operation or container may be using their old `dir`. Sets `layers`, in the
 * same order, with the new `dir`; `blob` differs where the store had that layer before. The caller
 * keeps the store's collector from them. */
struct files_op *files_publish(struct files_workspace *w, const struct files_layer *layers,
                               size_t n, files_cb done, void *arg);

/* ---- exports ---- */

enum files_format { FILES_DIRECTORY, FILES_TAR };

struct files_export {
    struct files_tree tree;
    const char *path; /* in the tree; "/" for all of it */
    enum files_format format;
    const char *chown;        /* as that of a copy; only for FILES_DIRECTORY */
    char *const *user_layers; /* whose /etc/passwd and /etc/group have the names in `chown` */
};

/* Makes a copy, and sets `path` to it: for --output, or as the source of a mount. As
 * FILES_DIRECTORY, the copy of a file is a file. */
struct files_op *files_export_tree(struct files_workspace *w, const struct files_export *what,
                                   files_cb done, void *arg);

#endif
