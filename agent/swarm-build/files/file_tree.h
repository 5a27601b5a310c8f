/* file_tree.h - makes a directory equal to a client's list of files, except for owners. Files that
 * are right already stay untouched, and nothing outside the directory is written, whatever the list
 * says. These functions block.
 *
 *     add ... ─► prepare ─► for each entry that `is_wanted`: create, write, complete ─► finish */
#ifndef AGENT_SWARM_BUILD_FILES_FILE_TREE_H
#define AGENT_SWARM_BUILD_FILES_FILE_TREE_H

#include <sys/types.h>

#include "common/err.h"
#include "common/map.h"
#include "proto/buildkit_session.pb-c.h"

#define SYNC_FILES_MAX      2000000
#define SYNC_LIST_BYTES_MAX (512u << 20)

struct tree_file {
    Bk__FileStat *stat;
    const char *name;           /* the last element of its path */
    struct tree_file *parent;   /* NULL: the root */
    struct tree_file *original; /* of a hard link */
    mode_t mode;
    char *digest;   /* of its content, in hex; NULL: size and time must show a change */
    bool is_wanted; /* its content must be written */
    int fd;         /* while its content arrives; else -1 */
    uint64_t received;
};

struct file_tree {
    int root;
    struct tree_file **entries;
    size_t n_entries, cap, list_bytes;
    struct map by_path;
    const struct tree_file *open_dir; /* what open_dir_fd is */
    int open_dir_fd;
    uint64_t wanted_bytes;
};

void file_tree_init(struct file_tree *tree);
void file_tree_done(struct file_tree *tree);

/* Takes `stat`, whose mode is ignored. Only a regular file may have a `digest`. */
int file_tree_add(struct file_tree *tree, Bk__FileStat *stat, mode_t mode, const char *digest,
                  struct err *e);
/* Deletes from `dir` what differs, and makes everything but regular files. */
int file_tree_prepare(struct file_tree *tree, const char *dir, struct err *e);
int file_tree_create(struct file_tree *tree, struct tree_file *f, struct err *e); /* opens f->fd */
int file_tree_complete(struct tree_file *f, struct err *e);
int file_tree_finish(struct file_tree *tree, struct err *e);

#endif
