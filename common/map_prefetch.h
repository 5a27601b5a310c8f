/* map_prefetch.h - looks up many ids at once, for maps that are larger than the CPU's cache.
 *
 * One lookup waits for memory twice: for the slot, and then for the value. The lookups of a batch
 * wait at the same time. */
#ifndef COMMON_MAP_PREFETCH_H
#define COMMON_MAP_PREFETCH_H

#include <stddef.h>

#include "common/id.h"
#include "common/map.h"

#define MAP_PREFETCH_IDS     32   /* in one batch, at most */
#define MAP_PREFETCH_LEN_MIN 1024 /* a smaller map stays in the cache */

/* Begins to load each cache line of the `n` bytes at `p`. */
static inline void prefetch_bytes(const void *p, size_t n)
{
    for (size_t at = 0; at < n; at += 64)
        __builtin_prefetch((const char *)p + at);
    __builtin_prefetch((const char *)p + n - 1);
}

/* Puts the value of each id, or NULL, into `ret_values`, and begins to load its bytes from `from`
 * up to `to`. Returns `n`, or 0 without looking anything up if the map is small. */
size_t map_prefetch(const struct map *m, const struct id *ids, size_t n, size_t from, size_t to,
                    void *ret_values[MAP_PREFETCH_IDS]);

#endif
