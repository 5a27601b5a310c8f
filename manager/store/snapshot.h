/* snapshot.h - what writing (freeze.c) and reading (restore.c) a snapshot agree on, and
 * the steps by which manager/raft does both without a long turn of its loop. */
#ifndef MANAGER_STORE_SNAPSHOT_H
#define MANAGER_STORE_SNAPSHOT_H

#include <stdbool.h>
#include <stddef.h>

struct err;
struct frozen;
struct store;

#define SNAPSHOT_FORMAT           1u
#define SNAPSHOT_TASKS_MAX        4096u
#define SNAPSHOT_CHUNK_BYTES_GOOD (2u << 20)  /* a chunk of tasks is closed when it is larger */
#define SNAPSHOT_CHUNK_BYTES_MAX  (16u << 20) /* no object is: STORE_ENTRY_BYTES_MAX bounds it */

/* `s` gets the state of `from`, which gets the old one of `s`; watchers and proposer of `s` stay.
 */
void store_take_state(struct store *s, struct store *from);

/* The two halves of store_restore(). The first makes a new store, on any thread. The second gives
 * its state to `s` and tells on_reset; `loaded` then has the old state, and is to be freed. */
int store_load(const void *p, size_t n, struct store **ret, struct err *e);
void store_exchange(struct store *s, struct store *loaded);

/* store_free() and frozen_unref() in steps of about SNAPSHOT_FREE_TASKS tasks: call until they
 * return true. After the first step the object is good for nothing but these or those. */
#define SNAPSHOT_FREE_TASKS 16384u
bool store_free_some(struct store *s);
bool frozen_unref_some(struct frozen *f);

#endif
