/* builder.h - swarmd's side of swarm-build: starts it on demand, hands it connections, and does for
 * it what needs the image store or the runtime.
 *
 * While nothing is built there is no process, descriptor or timer. Lives on swarmd's loop, and is
 * closed together with the API, before the runner. */
#ifndef AGENT_SWARM_BUILD_IN_SWARMD_BUILDER_H
#define AGENT_SWARM_BUILD_IN_SWARMD_BUILDER_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "proto/build.pb-c.h"
#include "proto/standalone.pb-c.h"

struct builder;
struct image_store;
struct loop;
struct standalones;
struct stream;

struct builder_ops {
    /* Reads the body of POST /containers/create; it may change `body`. */
    int (*read_container)(void *arg, json_t *body, Standalone **ret, struct err *e);
    /* May a build use this image? `auth` is JSON text or NULL. False: yes, and no callback comes.
     */
    bool (*check_image)(void *arg, const char *image_id, const char *reference, const char *auth,
                        void (*cb)(void *cb_arg, int rv, const struct err *e), void *cb_arg);
    void (*image_event)(void *arg, const char *action, const char *reference);
    BuildSettings *(*settings)(void *arg); /* the caller's */
};

/* All borrowed but `program`. */
struct builder_options {
    const char *program;
    const char *data_root;
    struct image_store *images;
    struct standalones *standalones;
    const struct builder_ops *ops;
    void *arg;
};

struct builder *builder_new(struct loop *loop, const struct builder_options *o);

/* A connection to swarm-build's HTTP server, without an owner yet. NULL on failure. */
struct stream *builder_connect(struct builder *b, struct err *e);

/* `records` are the Engine API's BuildCache objects, borrowed; NULL on failure. Comes once, from
 * inside the call if swarm-build cannot start or there is no cache. */
typedef void (*builder_records_cb)(void *arg, const json_t *records, const struct err *e);
void builder_disk_usage(struct builder *b, builder_records_cb cb, void *arg);
/* The records are those that were removed. */
void builder_prune(struct builder *b, const BuildCacheRule *rule, builder_records_cb cb, void *arg);

/* Ends all builds and removes their containers, then calls `closed` from the loop. */
void builder_close(struct builder *b, void (*closed)(void *arg), void *arg);

#endif
