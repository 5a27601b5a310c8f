/* unit_volumes.h - a container's volumes: made, mounted while it runs, unmounted when it ends.
 *
 * Work on mounts runs on a thread of the container's own, one piece at a time, so a dead server or
 * plugin delays this container alone. Functions are called from the loop unless they say otherwise.
 */
#ifndef AGENT_EXECUTOR_UNIT_VOLUMES_H
#define AGENT_EXECUTOR_UNIT_VOLUMES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

struct unit;
typedef void unit_volumes_fn(struct unit *u);

struct unit_volumes_job {
    unit_volumes_fn *run;  /* in the worker; NULL: there is no job */
    unit_volumes_fn *done; /* from the loop, unless the unit died; may be NULL */
};

/* Embedded in the unit; all zero at first. */
struct unit_volumes {
    struct unit_volumes_job job, next;
    atomic_bool cancel; /* ends the waiting of unit_volumes_mount() */
    char **paths;       /* for each mount: where its volume is mounted, or NULL */
    size_t n_paths;
    char **sources;       /* unit_volumes_sources() */
    bool is_attached;     /* unit_volumes_detach() has something to do */
    bool is_checked;      /* unit_volumes_check() has run */
    bool is_kept_mounted; /* while an earlier swarmd's container is adopted */
};

void unit_volumes_done(struct unit_volumes *v);

bool unit_has_volumes(const struct unit *u);

/* Runs the job now, or after the unmount that is under way. The runner waits for it when it closes.
 */
void unit_volumes_run(struct unit *u, struct unit_volumes_job job);

/* In a job, for a task whose predecessor still runs: fails if a volume cannot take the options of
 * the task's spec, so that the predecessor is not stopped in vain. */
int unit_volumes_check(struct unit *u, struct err *e);
/* In a job: makes, holds and mounts all volumes, and fills them as `volumes_mode` says. */
int unit_volumes_mount(struct unit *u, struct err *e);
/* In a job: releases them, and removes the anonymous ones unless `keeps_volumes`. */
void unit_volumes_release(struct unit *u);

/* For launch_make(): unit_mount_sources(), with each volume where it is mounted for this container.
 * Borrowed until the next job. */
char *const *unit_volumes_sources(struct unit *u);

/* Unmounts what only a running container needs. Returns false, and never calls `done`, if there is
 * nothing to unmount. */
bool unit_volumes_detach(struct unit *u, unit_volumes_fn *done);
/* Is the `done` of unit_volumes_detach() still to come? */
bool unit_volumes_are_detaching(const struct unit *u);

/* A container of an earlier swarmd, in three steps: before, in and after the runner's first worker.
 */
void unit_volumes_adopt_begin(struct unit *u);
void unit_volumes_adopt(struct unit *u);
void unit_volumes_adopt_end(struct unit *u);

#endif
