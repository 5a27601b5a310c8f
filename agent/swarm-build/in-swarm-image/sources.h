/* sources.h - the files that the sources of a COPY, an ADD or a mount select.
 *
 * The checksum and the copy use the same walk, so the cache key covers exactly what is copied.
 *
 * A source is a path from the root of its tree. Links in it are followed inside that tree, also
 * the last one; links below a directory are not. A name with `*`, `?` or `[` is a wildcard, which
 * may match nothing. With --parents the directory before "/./", or else the root, is what matches,
 * and the rest of the path says what is taken from it. */
#ifndef AGENT_SWARM_BUILD_IN_SWARM_IMAGE_SOURCES_H
#define AGENT_SWARM_BUILD_IN_SWARM_IMAGE_SOURCES_H

#include <sys/stat.h>

#include "agent/swarm-build/in-swarm-image/operations.h"
#include "agent/swarm-image/files/confined.h"

/* A match, or something below it. */
struct source_file {
    size_t source;     /* the index of its source */
    const char *match; /* the path that matched, as it was written: "/src/app" */
    const char *path;  /* from there on: "lib/a.c"; "" for the match itself */
    int dir;
    const char *name;    /* in `dir`; "." if it is that itself */
    struct stat st;      /* of a context's file, with root as its owner */
    bool is_only_parent; /* a directory that is not selected, but has something that is */
    bool is_tree_root;
    bool may_unpack, has_digest_cache; /* as its source says */
};

struct source_visitor {
    /* By name, and a directory before what it holds. 1: do not go into this directory. */
    int (*enter)(void *arg, const struct source_file *f, struct err *e);
    /* After all that a directory holds. May be NULL. */
    int (*leave)(void *arg, const struct source_file *f, struct err *e);
    void *arg;
};

/* In the main process: adds the trees of `selection` to the child's
 * mounts, and notes in it where they are. */
int sources_mount(struct confined *c, FilesRequest *selection, struct err *e);

/* In the child. */
int sources_walk(const FilesRequest *selection, const struct source_visitor *visitor,
                 struct err *e);

/* Opens a regular file or a directory of the walk to read it. */
int source_open(const struct source_file *f, struct err *e);
/* The target of a link, the caller's to free; NULL on failure. */
char *source_read_link(const struct source_file *f, struct err *e);

/* Calls `each` for the extended attributes of `fd` that a layer keeps. */
typedef int (*source_xattr_fn)(void *arg, const char *name, const void *value, size_t n,
                               struct err *e);
int source_xattrs(int fd, source_xattr_fn each, void *arg, struct err *e);

#endif
