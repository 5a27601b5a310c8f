/* cache.h - the build cache: which step has produced which layer, and the directories that outlive
 * a build. Its index is a file that also keeps those layers in the image store (holds.h).
 *
 * A record may name a layer that is gone, or not published yet; whoever uses it checks. Slow work
 * runs on threads, and `changed` is called when some has ended. */
#ifndef AGENT_SWARM_BUILD_CACHE_CACHE_H
#define AGENT_SWARM_BUILD_CACHE_CACHE_H

#include "agent/swarm-build/cache/record.h"
#include "common/map.h"

#define CACHE_RECORDS_MAX 20000

struct loop;
struct snapshots;

struct cache {
    struct loop *loop;
    struct snapshots *snapshots;
    char *index_path, *dirs_path, *tmp_path, *boot_id;
    struct list records;
    size_t n_records;
    struct map steps; /* by key, and by quick key */

    uint64_t version, saved_version; /* count the changes that decide which layers stay */
    bool is_touched;                 /* there are other changes */
    bool is_saving, is_measuring, is_deleting;
    char **trash; /* paths that wait to be deleted */
    size_t n_trash;

    void (*changed)(void *arg);
    void *arg;
};

/* Reads the index, and begins to delete what a crash has left. A damaged index is an empty cache.
 * `boot_id` is the kernel's, or empty if it is unknown. */
struct cache *cache_open(struct loop *loop, const char *data_root, const char *boot_id,
                         struct snapshots *snapshots, void (*changed)(void *arg), void *arg);
void cache_free(struct cache *c); /* it must not be busy */
bool cache_is_busy(const struct cache *c);

/* Begins to write the index, unless that is under way. */
void cache_save(struct cache *c);
/* Is `version` on disk? If not, it will be. */
bool cache_flush(struct cache *c, uint64_t version);

void cache_touch(struct cache *c, struct cache_record *r, int64_t now_ns);
void cache_remove(struct cache *c, struct cache_record *r);

/* ---- steps ---- */

struct cache_record *cache_find_step(const struct cache *c, const struct digest *key);
/* Replaces the record of `key`. `layer` is NULL if the step has changed nothing. */
struct cache_record *cache_add_step(struct cache *c, const struct digest *key,
                                    const char *description, const struct image_layer *layer);
void cache_set_layer(struct cache *c, struct cache_record *r, const struct image_layer *layer);
void cache_set_quick_key(struct cache *c, struct cache_record *r, const struct digest *key);

/* ---- directories ---- */

enum cache_sharing {
    CACHE_SHARED,  /* with other such users */
    CACHE_PRIVATE, /* if it is in use, another one with the same key */
    CACHE_LOCKED,  /* alone, after waiting */
};

bool cache_dir_is_available(const struct cache *c, const struct digest *key,
                            enum cache_sharing sharing);
/* It must be available. Unless it `is_ready`, the caller creates cache_dir_path() and then calls
 * cache_dir_set_ready(). NULL on failure. */
struct cache_record *cache_dir_acquire(struct cache *c, enum cache_type type,
                                       const struct digest *key, enum cache_sharing sharing,
                                       const char *description, struct err *e);
void cache_dir_set_ready(struct cache *c, struct cache_record *r);
void cache_dir_release(struct cache *c, struct cache_record *r);
/* Removes the directories of `key` that were created before `before_ns`, unless one is in use. */
void cache_dir_forget(struct cache *c, const struct digest *key, int64_t before_ns);

/* These paths are the caller's to free. */
char *cache_dir_path(const struct cache *c, const struct cache_record *r);
/* For files_tree.digest_cache; NULL if `context` is not in a directory of the cache. */
char *cache_digests_path(const struct cache *c, const char *context);
/* A new, empty directory, which the next start deletes at the latest; NULL on failure. */
char *cache_make_tmp(struct cache *c, struct err *e);
/* Takes `path`. */
void cache_delete(struct cache *c, char *path);

/* Begins to measure the directories that were used, unless that is under way. */
void cache_measure(struct cache *c);

#endif
