/* digest_cache.h - the digests of a context's files, kept from one build to the next.
 *
 * A file counts as unchanged while its device, inode, size, mtime and ctime are. The cache is a
 * file of fixed records, which several processes may append to. Damage only costs time. */
#ifndef AGENT_SWARM_BUILD_IN_SWARM_IMAGE_DIGEST_CACHE_H
#define AGENT_SWARM_BUILD_IN_SWARM_IMAGE_DIGEST_CACHE_H

#include <sys/stat.h>

#include "agent/image/digest.h"

struct digest_cache;

/* Borrows `fd`, open with O_RDWR | O_APPEND. `now` is the coarse clock, which stamps files. */
struct digest_cache *digest_cache_open(int fd, struct timespec now);
/* Writes what was added, and frees the cache. NULL is fine. */
void digest_cache_close(struct digest_cache *c);

bool digest_cache_find(const struct digest_cache *c, const struct stat *st, struct digest *ret);
/* Ignores a file that is so new that another change could get the same ctime. */
void digest_cache_add(struct digest_cache *c, const struct stat *st, const struct digest *d);

#endif
