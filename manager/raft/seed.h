/* seed.h - creates a raft directory that starts with a snapshot, for a restore.
 *
 * libraft writes the files, as it does for a follower that installs its leader's snapshot. */
#ifndef MANAGER_RAFT_SEED_H
#define MANAGER_RAFT_SEED_H

#include <stdint.h>

#include "common/err.h"

struct keyring;
struct loop;
struct store;

/* Makes `dir` hold the state of `store` at its index, encrypted with `keys`, with `raft_id` as the
 * only voter. ERR_EXISTS if it has a log already. Blocks; `loop` only provides randomness. */
int raft_seed(const char *dir, uint64_t raft_id, struct store *store, const struct keyring *keys,
              struct loop *loop, struct err *e);

#endif
