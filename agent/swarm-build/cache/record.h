/* record.h - one entry of the build cache, its JSON, and the filters that select it. Pure. */
#ifndef AGENT_SWARM_BUILD_CACHE_RECORD_H
#define AGENT_SWARM_BUILD_CACHE_RECORD_H

#include "agent/image/image.h"
#include "common/id.h"
#include "common/list.h"
#include "proto/build.pb-c.h"

enum cache_type {
    CACHE_STEP,    /* the result of a step */
    CACHE_MOUNT,   /* the directory of a RUN --mount=type=cache */
    CACHE_CONTEXT, /* a client's files, kept for the next transfer */
};

struct cache_record {
    struct list link;
    struct id_text id;
    enum cache_type type;
    struct digest key;
    char *description;
    int64_t created_ns, used_ns, uses;
    int64_t bytes; /* of a directory: as last measured */

    /* CACHE_STEP */
    struct digest quick_key; /* a second key, which needs no checksum of files; or none */
    bool has_layer;
    struct image_layer layer;

    /* Directories. */
    bool is_measured; /* nobody has used it since */
    bool is_ready;    /* its first user has filled it */
    bool is_exclusive;
    unsigned n_users;
};

void cache_record_free(struct cache_record *r);

/* For the index. The second is NULL if `j` is no record. */
json_t *cache_record_json(const struct cache_record *r);
struct cache_record *cache_record_parse(const json_t *j);

/* What clients see of it. Borrows from `r`. */
BuildRecord cache_record_view(const struct cache_record *r, bool is_in_use, bool is_shared);

/* Returns 1 if the filters of `rule` select `view`, 0 if not, or ERR_INVALID for any view. */
int cache_record_matches(const BuildRecord *view, const BuildCacheRule *rule, struct err *e);

#endif
