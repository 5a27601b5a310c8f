/* tar.h - the system's tar at the other end of a pipe: how `cp`, `build` and `push --swarm` pack
 * and unpack. This program links no library for that, which every other command would have to load.
 */
#ifndef CLI_TAR_H
#define CLI_TAR_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/buf.h"
#include "common/err.h"

struct tar {
    pid_t pid;
    int fd; /* the archive: to read or to write */
};

struct tar_plan {
    const char *dir;         /* where it works */
    const char *name;        /* what is packed there; NULL: it unpacks */
    const char *rename;      /* what the first part of every name becomes; NULL: it stays */
    bool keeps_owners;       /* else packed files are root's, and unpacked ones ours */
    const struct buf *names; /* packed instead of `name`, without recursion; each ends in NUL */
    const char *strip;       /* a directory that is taken off the names that begin with it */
    const char *file;        /* is unpacked instead of the pipe's archive, and may be compressed */
    bool compresses;
};

int tar_start(struct tar *t, const struct tar_plan *plan, struct err *e);
/* Closes the pipe and waits. Returns `rv` if that is an error; tar has said its own on stderr. */
int tar_finish(struct tar *t, int rv, struct err *e);

#endif
