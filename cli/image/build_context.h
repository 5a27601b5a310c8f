/* build_context.h - lists the files of a build: its directory without what .dockerignore excludes,
 * a Dockerfile from elsewhere, and the directories of named contexts. */
#ifndef CLI_IMAGE_BUILD_CONTEXT_H
#define CLI_IMAGE_BUILD_CONTEXT_H

#include "cli/image/tar.h"
#include "cli/image/temp_dir.h"
#include "common/buf.h"

#define BUILD_CONTEXT_NAMED ".build-context-" /* and a number: a named context in `extras` */

struct build_context {
    char *dir;              /* absolute */
    char *dockerfile;       /* its name in the archive; "": the daemon's default */
    struct buf names;       /* for tar_plan */
    struct temp_dir extras; /* what the archive has beside the directory's files */
    size_t n_named;
};

/* `c` is zeroed, and needs build_context_done() in any case. `dir` NULL: an empty context. The
 * Dockerfile is `text`, else the file at `path`, else the directory's own. */
int build_context_list(struct build_context *c, const char *dir, const char *path,
                       const struct buf *text, struct err *e);
/* Adds a named context. *ret_name is its top-level directory in the archive; the caller's. */
int build_context_add_named(struct build_context *c, const char *dir, char **ret_name,
                            struct err *e);
int build_context_pack(const struct build_context *c, struct tar *ret, struct err *e);
void build_context_done(struct build_context *c);

#endif
