/* tree_size.c - see tree_size.h. */
#include "common/disk/tree_size.h"

#include <fts.h>
#include <stddef.h>
#include <sys/stat.h>

#define BLOCK_BYTES 512 /* of st_blocks */

int64_t tree_size_bytes(const char *path)
{
    char *const paths[] = {(char *)path, NULL};
    FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
    int64_t sum = 0;
    if (tree == NULL)
        return -1;
    for (FTSENT *f; (f = fts_read(tree)) != NULL;)
        if (f->fts_info == FTS_F || f->fts_info == FTS_SL || f->fts_info == FTS_DEFAULT)
            sum += (int64_t)f->fts_statp->st_blocks * BLOCK_BYTES;
    fts_close(tree);
    return sum;
}
