/* tree.h - a directory tree that grows entry by entry, at paths that a stranger chose.
 *
 * Runs inside SANDBOX_UNTAR, whose "/" is the tree; and does not lean on that: every path is
 * resolved from the tree's root descriptor with openat2(RESOLVE_IN_ROOT), once, and then acted upon
 * by parent descriptor and one plain name. Overlayfs's rules are known here: what a whiteout is,
 * and that a directory which takes the place of one must hide what lies below it. */
#ifndef AGENT_SWARM_IMAGE_TREE_H
#define AGENT_SWARM_IMAGE_TREE_H

#include <stdbool.h>
#include <sys/stat.h>

#include "common/buf.h"
#include "common/err.h"

#define TREE_DEPTH_MAX 256
#define TREE_PATH_MAX  4096
#define TREE_NAME_MAX  255

struct tree {
    int rootfd;
    int dirfd; /* the directory of the last entry: neighbours come together */
    char dir[TREE_PATH_MAX];
    /* Notes for the keeper, NUL-terminated each: 'I' path (a directory that the archive did not
     * describe), 'E' path (it did after all), 'O' path (a directory that hides what lies below). */
    struct buf notes;
    /* A container's, not a layer: nothing is noted, and nothing makes way for a missing parent. */
    bool is_in_use;
};

/* Opens the directory `root` as the tree. */
int tree_open(struct tree *t, const char *root, struct err *e);
void tree_done(struct tree *t);

/* Cleans `path` ("./a//b/" -> "a/b", "/a" -> "a", "a/../b" -> "b", "." -> "") into `out`; a ".."
 * above the root, a long name or a deep path is ERR_INVALID. */
int tree_clean_path(const char *path, char out[TREE_PATH_MAX], struct err *e);

/* Where an entry goes: the open parent directory (borrowed until the next call) and the name.
 * Missing parents are made and noted. `path` is clean and not "". */
struct tree_place {
    int dirfd;
    const char *name; /* points into the path given */
};
int tree_place(struct tree *t, const char *path, struct tree_place *ret, struct err *e);

/* What is at `at` already makes way for a new entry, whole trees too. A directory stays if the new
 * one `is_dir` as well: *ret_kept. *ret_was_whiteout: the name was a whiteout. */
int tree_clear(const struct tree_place *at, bool is_dir, bool *ret_kept, bool *ret_was_whiteout,
               struct err *e);

/* Hides `name` in the layers below: a whiteout, unless this layer has the name itself. */
int tree_whiteout(struct tree *t, const char *path, const struct tree_place *at, struct err *e);

/* Notes that the archive itself describes the directory at clean `path`, which existed already. */
int tree_note_described(struct tree *t, const char *path, struct err *e);

/* Notes that the directory at clean `path` hides all below it ("" is the root). */
int tree_note_opaque(struct tree *t, const char *path, struct err *e);

/* Whether it lies in /proc, /sys or the like, where reading and writing are acts. */
bool tree_is_of_kernel(int fd);
#define TREE_OF_KERNEL "belongs to a kernel file system, not to the container's files: use exec"

#endif
