/* raft_scan.h - reads a raft directory as libraft would load it, without changing anything: what is
 * there, the first damage, and which part of the log precedes it. Blocks. For raft_check.c. */
#ifndef MANAGER_RAFT_RAFT_SCAN_H
#define MANAGER_RAFT_RAFT_SCAN_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"
#include "manager/raft/log/acknowledged.h"
#include "manager/raft/log/segment.h"

struct keyring;

struct segment_file {
    char *name;
    bool is_open;
    uint64_t counter;     /* of an open one */
    uint64_t first, last; /* from its name; an open one has only `first`, 0 if that is unknown */
    size_t size;
    struct segment intact;
    struct tail tail;
    bool is_kept; /* its intact part continues the undamaged prefix */
};

struct snapshot_file {
    char *name; /* of the data; ".meta" is appended for the other file */
    uint64_t term, index, time;
    bool has_data, has_meta;
};

struct raft_scan {
    const char *dir;
    int dirfd;
    const struct keyring *keys;

    struct segment_file *segments; /* closed ones by index, then open ones by counter */
    size_t n_segments, n_closed;
    char **obsolete; /* closed segments that libraft was about to delete; not among `segments` */
    size_t n_obsolete;
    struct snapshot_file *snapshots; /* newest first */
    size_t n_snapshots;
    struct acknowledged acknowledged; /* zeros if there is no usable record */
    int acknowledged_rv;              /* of acknowledged_parse() */
    bool has_metadata;
    uint64_t term_max; /* of entries and snapshots */

    struct err disk_error;            /* the first file that the disk failed to deliver */
    struct err damage;                /* code 0: none. Names the file and the offset. */
    const struct snapshot_file *base; /* the newest intact one; NULL: none */
    uint64_t kept_index;              /* the undamaged prefix ends here; 0: it holds no state */
    uint64_t known_index;             /* the log went at least this far */
};

/* Borrows `dir` and `keys`. Damage is no error, and a file with a `disk_error` counts as damaged.
 * Any other failure to read is an error; ERR_NOT_FOUND: no directory. Call raft_scan_done() in any
 * case. */
int raft_scan(struct raft_scan *s, const char *dir, const struct keyring *keys, struct err *e);
void raft_scan_done(struct raft_scan *s);

/* A whole file of the directory. */
int raft_scan_read(const struct raft_scan *s, const char *name, struct buf *ret, struct err *e);

#endif
