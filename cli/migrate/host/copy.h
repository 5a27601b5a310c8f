/* copy.h - makes one directory a copy of another, with rsync. Only reads the source. */
#ifndef CLI_MIGRATE_HOST_COPY_H
#define CLI_MIGRATE_HOST_COPY_H

#include <stdint.h>

#include "common/err.h"

enum copy_source { COPY_IN_USE, COPY_AT_REST };

/* `since_s` is when the last complete copy between the two began, or 0. A file whose inode has
 * changed since then is copied again, even with the same size and modification time; at rest, only
 * its pages that differ are written. Returns when the copy is on disk, with the `since_s` of the
 * next one. Nothing else may write to `to`. */
int copy_tree(const char *from, const char *to, enum copy_source source, int64_t *since_s,
              struct err *e);

/* What copies that run one after the other need, in disk space. */
struct copy_need {
    int64_t changed_bytes; /* of the files that have changed since the last copy */
    int64_t growth_bytes;
    int64_t spare_bytes; /* for a moment: rsync writes a file anew beside the one it replaces */
};

/* Adds the need of one copy_tree() to `need`. */
void copy_measure(const char *from, const char *to, int64_t since_s, struct copy_need *need);

int64_t copy_now_s(void); /* by the clock that dates files */

#endif
