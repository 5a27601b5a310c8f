/* inflate.h - the child that decompresses; runs in SANDBOX_INFLATE.
 *
 * Reads descriptor 3 (a file, from its current position), writes what it holds to descriptor 4, and
 * on failure a sentence to descriptor 5. What the bytes are is told by their first ones: gzip,
 * zstd, xz, bzip2, or nothing of these: then they are copied as they are. One layer of compression
 * only; a zstd window of more than 128 MiB is refused by the library's default. */
#ifndef AGENT_SWARM_IMAGE_INFLATE_H
#define AGENT_SWARM_IMAGE_INFLATE_H

#include <stdbool.h>
#include <stddef.h>

#define INFLATE_IN_FD    3
#define INFLATE_OUT_FD   4
#define INFLATE_ERROR_FD 5

int inflate_run(void *unused); /* for sandbox_spawn() */

/* Whether a stream that begins with these bytes would be decompressed. */
bool inflate_is_compressed(const char *head, size_t n);

#endif
