/* compaction.h - when a snapshot is due. libraft keeps its whole log in memory, and only a snapshot
 * shortens it, at a cost that grows with the state. compaction.c is a part of the raft_node. */
#ifndef MANAGER_RAFT_COMPACTION_H
#define MANAGER_RAFT_COMPACTION_H

#include <stdbool.h>
#include <stdint.h>

#define COMPACTION_TRAILING_BYTES (UINT64_C(4) << 20)  /* kept before a snapshot, for followers */
#define COMPACTION_QUIET_BYTES    (UINT64_C(16) << 20) /* what a quiet manager may keep in all */

/* No entry stays in the log for more rotations of the data key: the ring forgets old keys. */
#define COMPACTION_KEY_AGE_MAX 16

/* Bytes of entries are those that they take in memory. */
struct log_size {
    uint64_t entries, bytes; /* after the last snapshot */
    uint64_t trailing_bytes; /* before it */
    uint64_t state_bytes;    /* about how large the next snapshot would be */
};

/* Under load, snapshots write at most half as much as the log. Once the load is over, one more
 * frees the memory. Pure. */
bool compaction_is_due(const struct log_size *size, bool is_quiet);

#endif
