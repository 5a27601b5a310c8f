/* pack.h - files become a tar stream, while their owner may be changing them.
 *
 * Every step is one plain name below an open directory, and follows no link. What vanishes
 * meanwhile is left out; a file that shrinks is filled up with zeros, one that grows is cut. Left
 * out, too: sockets, what lies in the kernel's own file systems (/proc, /sys), and the extended
 * attributes that untar.h would not take. Of a device only the numbers are read. */
#ifndef AGENT_SWARM_IMAGE_PACK_H
#define AGENT_SWARM_IMAGE_PACK_H

#include <sys/stat.h>

#include "common/buf.h"
#include "common/err.h"

struct pack;

struct pack *pack_new(int fd); /* borrows it */
/* Ends the archive, unless `rv` is an error: half of one has no end mark. Frees; returns `rv` or an
 * error of its own. */
int pack_finish(struct pack *p, int rv, struct err *e);

/* `name` in `dir`, of which `st` was seen, under the name `as`; of a directory not what it holds.
 */
int pack_entry(struct pack *p, int dir, const char *name, const struct stat *st, const char *as,
               struct err *e);
/* The same, and all below it; `as` of a directory ends in "/". What is below a directory never
 * comes without it: who unpacks would follow a link that has its name over there. */
int pack_tree(struct pack *p, int dir, const char *name, const struct stat *st, const char *as,
              struct err *e);
/* All below the directory `fd`, open to read, each as `prefix` + its path from there. */
int pack_below(struct pack *p, int fd, const char *prefix, struct err *e);
/* The entry that says of a layer: `path` is no more (OCI image-spec, layer.md "Whiteouts"). */
int pack_whiteout(struct pack *p, const char *path, struct err *e);

/* The directory `name` in `dir`, to read; -1 in *ret_fd if there is none (any more). */
int pack_open_dir(int dir, const char *name, int *ret_fd, struct err *e);
/* The names in two directories (-1: none), sorted, each once; for strv_free(). */
int pack_names(int dir, int other, char ***ret, struct err *e);

#endif
