/* confined.h - runs a function in a sandbox whose root has only the mounts that it needs.
 *
 * The mounts exist in the child's own mount namespace, and end with it. While the child runs, the
 * main process watches the free disk space. */
#ifndef AGENT_SWARM_IMAGE_CONFINED_H
#define AGENT_SWARM_IMAGE_CONFINED_H

#include <stdbool.h>

#include "agent/sandbox/sandbox.h"
#include "agent/swarm-image/job/job.h"

#define CONFINED_FD SANDBOX_FIRST_FD

enum confined_access { CONFINED_READ, CONFINED_WRITE, CONFINED_EXECUTE, CONFINED_DEVICE };

struct confined_mount {
    char *target;
    char *source;  /* a path to bind; NULL for an overlay */
    char **layers; /* of an overlay, topmost first */
    size_t n_layers;
    char *upper;               /* of an overlay, which is read-only without one */
    const char *tmpfs_options; /* not NULL: it is a tmpfs instead */
    enum confined_access access;
};

/* What the child reports. It has no pointers, and the child may have written anything into it. */
struct confined_result {
    struct digest digest;
    int64_t number;
};

typedef int (*confined_fn)(void *arg, struct confined_result *ret, struct err *e);

struct confined {
    const struct job *job;
    enum sandbox kind; /* SANDBOX_INSIDE, SANDBOX_PROGRAM, or SANDBOX_FETCH, which has no mounts */
    int fd;            /* borrowed; the child has it as CONFINED_FD. 0 or -1: none */
    struct confined_mount *mounts;
    size_t mounts_len;
    struct confined_result result;
};

/* Both copy their arguments, except for the texts in `layers`. */
void confined_bind(struct confined *c, const char *target, const char *source,
                   enum confined_access access);
void confined_overlay(struct confined *c, const char *target, char *const *layers, size_t n_layers,
                      const char *upper);
/* Borrows `options`. */
void confined_tmpfs(struct confined *c, const char *target, const char *options);

/* For a caller that starts the child itself: this is its `enter` (sandbox.h). */
int confined_enter(const struct confined *c, struct err *e);

/* Returns when the child has ended, with what `run` returned. Sets c->result. */
int confined_run(struct confined *c, confined_fn run, void *arg, struct err *e);

void confined_done(struct confined *c);

#endif
