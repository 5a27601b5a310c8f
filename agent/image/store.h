/* store.h - the inside of struct image_store, shared by the files of this folder alone.
 *
 *     image.c    open, close, look up, tag; says when a change is on disk (saver)
 *     collect.c  what no record names goes: renamed to tmp/ on the loop, deleted in a worker
 *     remove.c   remove and prune          view.c   Docker's JSON
 *     request.c  pulls and loads           job.c    one swarm-image process
 *     lookup.c   which tags are looked up again
 *     reclaim.c  which images go when the disk is nearly full */
#ifndef AGENT_IMAGE_STORE_H
#define AGENT_IMAGE_STORE_H

#include <uv.h>

#include "agent/image/records.h"
#include "common/buf.h"
#include "common/list.h"
#include "common/loop.h"

struct image_store {
    struct loop *loop;
    char *root; /* <data_root>/image */
    char *swarm_image_path, *certs_dir, *docker_certs_dir;
    char **insecure_registries, **registry_mirrors;
    json_t *limits, *proxies;
    bool prefers_offline, holds_plugins;
    image_in_use_fn in_use;
    void *in_use_arg;

    void (*on_change)(void *arg); /* image_store_watch() */
    void *on_change_arg;

    struct records records;
    struct list jobs; /* struct job */
    uint64_t next_tmp;

    /* The saver: one write of images.json at a time; who waits is told by the write that began
     * after their change. */
    struct list wait_next, wait_now; /* struct save_waiter */
    bool saving;
    char *save_text;
    struct err save_err;

    struct defer collect;
    bool collect_wanted;
    size_t gc_suspensions; /* swarm/exchange.h */
    bool deleting;         /* a worker is */
    bool has_freed;        /* the last collection found something */

    bool closing;
    struct defer finish_close;
    void (*closed)(void *arg);
    void *closed_arg;
};

/* Tells `done` once all changes made so far are on disk. `done` may be NULL. */
void image_store_save(struct image_store *s, image_done_cb done, void *arg);

/* Anything may be collected now, once no job runs. */
void image_store_collect_soon(struct image_store *s);
void image_store_collect_init(struct image_store *s);

/* Ends the closing once nothing is under way any more. */
void image_store_check_closed(struct image_store *s);

/* A fresh name below tmp/; the caller's to free. With `for_job` it is a directory, made, that the
 * collector leaves alone until the job's end renames it; else a name for something to be deleted.
 * NULL if it can't be made. */
char *image_store_tmp(struct image_store *s, bool for_job, struct err *e);

int image_store_load_config(void *store, const char *id, struct image_config **ret, struct err *e);
int image_store_read_blob(const struct image_store *s, const char *id, struct buf *ret,
                          struct err *e);
enum image_use image_store_use(const struct image_store *s, const struct image *image,
                               char container_id[65]);

/* Writes down an image that swarm-image has announced: its record, not its names. */
struct image *image_store_commit(struct image_store *s, const json_t *announced, struct err *e);
/* The same for an image that is in no registry and came from another node: unless it was here
 * before, it is a copy (held.h). `reference` is what the task calls it; NULL: no task waits. */
struct image *image_store_commit_copy(struct image_store *s, const json_t *announced,
                                      const char *reference, struct err *e);

#endif
