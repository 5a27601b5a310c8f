/* holds.h - layers and blobs that no image has, but that a build or its cache needs.
 *
 * swarm-build writes two files in <store>/holds, and the store's collector spares every digest
 * ("sha256:<hex>") that occurs in them:
 *
 *     cache    the index of the build cache
 *     active   what running builds use; it counts only while its writer has it locked, so a
 *              process that has died holds nothing
 *
 * The collector locks the directory exclusively from reading these files until it has removed the
 * rest. A writer takes a shared lock to add a digest. */
#ifndef AGENT_IMAGE_HOLDS_H
#define AGENT_IMAGE_HOLDS_H

#include <stdbool.h>

#define IMAGE_HOLDS_DIR       "holds"
#define IMAGE_HOLDS_CACHE     "cache"
#define IMAGE_HOLDS_ACTIVE    "active"
#define IMAGE_HOLDS_BYTES_MAX (64u << 20) /* of each file */

/* Calls `each` for every held digest. `*ret_lock` is the caller's to close after collecting; it is
 * left alone if no build has ever run. False: nothing may be collected now. */
bool image_holds_read(const char *store, int *ret_lock, void (*each)(void *arg, const char *digest),
                      void *arg);

#endif
