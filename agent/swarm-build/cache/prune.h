/* prune.h - lists the build cache, and decides which records go.
 *
 * `image_layers` is an object whose keys are the chain ids, in hex, that images use. Removing the
 * record of such a layer frees nothing. Results are arrays of cache_record_view(). */
#ifndef AGENT_SWARM_BUILD_CACHE_PRUNE_H
#define AGENT_SWARM_BUILD_CACHE_PRUNE_H

#include "agent/swarm-build/cache/cache.h"
#include "common/disk/disk_space.h"

/* `filters` have passed cache_record_matches(). */
json_t *cache_list(const struct cache *c, const json_t *filters, const json_t *image_layers);

/* Applies `rules`, each a request of BUILDER_PRUNE, in their order. Records that are in use stay;
 * of the others the least recently used goes first. */
json_t *cache_prune(struct cache *c, const json_t *rules, const json_t *image_layers,
                    int64_t free_bytes);

/* The rules that bound the cache after builds. `settings`: builder_settings_read(). */
json_t *cache_gc_rules(const json_t *settings, const struct disk_space *disk);

#endif
