/* temp_dir.h - a private directory that is removed when the command ends, also by a signal. */
#ifndef CLI_IMAGE_TEMP_DIR_H
#define CLI_IMAGE_TEMP_DIR_H

#include <sys/types.h>

#include "common/err.h"

struct temp_dir {
    char *path;    /* absolute; NULL: none was created */
    pid_t remover; /* a child that removes it once `pipe_fd` is closed */
    int pipe_fd;
};

/* In $TMPDIR, else in `parent`. */
int temp_dir_create(struct temp_dir *ret, const char *parent, struct err *e);
void temp_dir_done(struct temp_dir *d); /* a zeroed one is fine */

#endif
