/* acknowledged.h - the file `acknowledged` in the raft directory: what libraft has reported as
 * written. Without it a log that has lost its end looks like a shorter log, and libraft's metadata
 * files have no checksum at all.
 *
 *     libraft has synced a write -> the record is overwritten -> raft learns of the write
 *
 * The record is a lower bound, so no write waits for its sync: that follows on a thread, a second
 * after the first change. After a power cut the record may lack that second, but it is never ahead
 * of the log. It is synced at once before the log is shortened. libraft and older releases ignore
 * the file. */
#ifndef MANAGER_RAFT_ACKNOWLEDGED_H
#define MANAGER_RAFT_ACKNOWLEDGED_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/loop.h"

#define ACKNOWLEDGED_FILE "acknowledged"

/* libraft writes metadata1 and metadata2 in turn, with a rising version. */
struct raft_metadata {
    uint64_t version; /* 0: none */
    uint64_t term, vote;
};

struct acknowledged {
    uint64_t last_index;
    uint64_t snapshot_index;
    uint64_t marked_index, fingerprint; /* of the last command (segment.h); 0: none */
    struct raft_metadata metadata;
    uint64_t truncation_index; /* entries from here on are being removed; 0: none */
};

/* Both take a file's content. ERR_NOT_FOUND: it was never written. ERR_CORRUPT: damaged. */
int acknowledged_parse(const struct buf *b, struct acknowledged *ret);
/* An empty file has version 0. False: wrong size, format or version. */
bool raft_metadata_parse(const struct buf *b, struct raft_metadata *ret);

/* A raft_io that keeps the record up to date. */
struct acknowledged_io {
    struct raft_io io;
    struct raft_io inner; /* the functions that were replaced */
    int dirfd, fd;
    struct acknowledged record;
    uint64_t next_index;
    uint64_t truncations; /* a write that began before the last one proves nothing */

    struct timer sync_timer;
    struct record_sync *sync; /* in flight; the record is written after it */
    bool is_dirty;            /* changed since the last sync began */
    bool is_closing;
};

/* Replaces functions of a->io, which raft_uv_init() has filled. Borrows `loop` and `dirfd`. */
void acknowledged_io_init(struct acknowledged_io *a, struct loop *loop, int dirfd);
void acknowledged_io_done(struct acknowledged_io *a);

#endif
