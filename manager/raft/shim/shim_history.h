/* shim_history.h - which membership was in force at which index of a server's log.
 *
 * libraft remembers the current configuration alone and digs older ones out of its log, where they
 * may have been compacted away. Rule S9 (shim_config.c) needs them, so the shim keeps every
 * configuration from the newest one in the snapshot on. There are seldom more than two.
 *
 * Configurations are allocated by libraft's functions, because libraft frees the copies it is
 * given. */
#ifndef MANAGER_RAFT_SHIM_HISTORY_H
#define MANAGER_RAFT_SHIM_HISTORY_H

#include <raft.h>
#include <stddef.h>

#include "common/err.h"

struct shim_config {
    raft_index index; /* of the log entry that brought it, or as the snapshot says */
    struct raft_configuration conf;
};

/* Sorted by index. All zero is an empty history. */
struct shim_history {
    struct shim_config *items;
    size_t n, cap;
};

void shim_history_done(struct shim_history *h);

/* Forgets what stood at `index` and after it, then adds a copy of `conf`. */
void shim_history_add(struct shim_history *h, raft_index index,
                      const struct raft_configuration *conf);

/* The same for the payload of a RAFT_CHANGE entry. ERR_CORRUPT if it cannot be read. */
int shim_history_add_entry(struct shim_history *h, raft_index index, const struct raft_buffer *buf,
                           struct err *e);

/* Forgets what stands at `index` and after it. */
void shim_history_truncate(struct shim_history *h, raft_index index);

/* Forgets what a log that begins after `index` needs no more: all but the newest at or before
 * `index`. */
void shim_history_compact(struct shim_history *h, raft_index index);

/* The newest at or before `index`; NULL if there is none. Borrowed until the next change. */
const struct shim_config *shim_history_at(const struct shim_history *h, raft_index index);

/* `*ret` need not be initialised; close it with raft_configuration_close(). */
void shim_config_copy(const struct raft_configuration *conf, struct raft_configuration *ret);

/* Reads libraft's encoding: u8 1, u64 n, then n times: u64 id, string and NUL, u8 role; numbers
 * little-endian. `*ret` is set only on success. */
int shim_config_decode(const struct raft_buffer *buf, struct raft_configuration *ret,
                       struct err *e);

#endif
