/* scratch.h - a directory that a script fills, and that is the working directory until its end. */
#ifndef TESTS_UNIT_AGENT_IMAGE_FETCH_SCRATCH_H
#define TESTS_UNIT_AGENT_IMAGE_FETCH_SCRATCH_H

#include <fcntl.h>

#include "common/fs.h"
#include "common/mem.h"
#include "tests/lib/shell.h"

static inline char *scratch_new(const char *script)
{
    char *path = xstrdup("/tmp/swarm-files-XXXXXX");
    ck_assert(mkdtemp(path) != NULL && chdir(path) == 0);
    shell(script);
    return path;
}

static inline void scratch_freep(char **path)
{
    ck_assert_int_eq(fs_remove_tree(AT_FDCWD, *path, NULL), 0);
    free(*path);
}

#endif
