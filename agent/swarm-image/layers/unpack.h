/* unpack.h - one compressed layer becomes a directory, and its diff id is found on the way.
 *
 *     blob file -> [inflate child] -> keeper: counts, hashes -> [untar child] -> directory
 *
 * The bytes pass through the keeper between the two children, so that neither the one that
 * decompresses nor the one that makes files could lie about what was unpacked, even if a crafted
 * layer took it over. Never blocks: unpack_step() does what can be done now. */
#ifndef AGENT_SWARM_IMAGE_UNPACK_H
#define AGENT_SWARM_IMAGE_UNPACK_H

#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "agent/image/digest.h"
#include "agent/swarm-image/files/untar.h"
#include "agent/swarm-image/job/job.h"
#include "common/buf.h"
#include "common/err.h"

#define UNPACK_POLL_MAX 5

struct unpack {
    pid_t inflate, untar; /* 0 once reaped */
    int inflate_pidfd, untar_pidfd;
    int inflated_fd, inflate_error_fd, untar_in_fd, untar_out_fd;
    int inflate_status, untar_status;
    struct untar_job job;
    char *dir;
    uint8_t *block; /* inflated bytes on their way */
    size_t block_at, block_len;
    uint64_t inflated; /* bytes so far */
    uint64_t checked;  /* `inflated` when the free space was last read */
    struct hasher *hasher;
    struct buf notes; /* what the untar child reports, see untar.h */
    /* when it is done */
    struct digest diff_id;
    uint64_t bytes, entries, skipped;
};

/* Starts both children. `blob_fd` is borrowed for the call, and read from its position on; its
 * offset (shared with the child) tells how far it is. `dir` is the directory to fill, `empty` an
 * empty one for the inflater to live in. */
int unpack_start(struct unpack *u, int blob_fd, const char *dir, const char *empty,
                 const struct limits *limits, bool whiteouts, struct err *e);

/* 1: done, and the results are set. 0: not yet. Negative: failed. */
int unpack_step(struct unpack *u, struct err *e);

/* Fills in what to wait for; returns how many. */
size_t unpack_poll(const struct unpack *u, struct pollfd fds[UNPACK_POLL_MAX]);

/* Kills what still runs, frees what is held. Works on a zeroed struct. */
void unpack_done(struct unpack *u);

/* Unpacks descriptor 0, a tar that may be compressed, into the new directory `dir`. Blocks. */
int unpack_stdin(const struct job *job, const char *dir, struct err *e);

#endif
