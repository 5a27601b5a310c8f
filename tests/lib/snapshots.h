/* snapshots.h - replaces the store of given.h by a snapshot, for tests of a watcher's on_reset. */
#ifndef TESTS_LIB_SNAPSHOTS_H
#define TESTS_LIB_SNAPSHOTS_H

#include "common/buf.h"
#include "tests/lib/given.h"
#include "tests/lib/unit.h"

static inline struct buf given_snapshot(struct given *g)
{
    struct buf bytes = {0};
    struct frozen *f = store_freeze(g->store);
    frozen_encode(f, &bytes);
    frozen_unref(f);
    return bytes;
}

/* Frees `snapshot`. */
static inline void when_restored(struct given *g, struct buf *snapshot)
{
    ck_assert_int_eq(store_restore(g->store, snapshot->data, snapshot->len, NULL), 0);
    buf_done(snapshot);
}

#endif
