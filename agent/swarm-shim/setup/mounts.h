/* mounts.h - builds the container's file tree, in the container's own mount namespace.
 *
 *     mounts_place     the root file system is mounted on the run directory's mount point, and
 *                      entered: with the ids we were born with, that directory being 0700
 *     mounts_prepare   while the host's tree is still there (the kernel grants proc and sysfs only
 *                      where they can be seen already): new file systems as detached mounts
 *     mounts_enter     the root file system becomes "/"; the host's tree is gone
 *     mounts_attach    every mount of the plan is put on its target, in order
 *     mounts_protect   sysctls, masked paths, read-only paths, read-only root
 *
 * Hooks need the host's files and the container's mounts at once: for them mounts_open_root() and
 * mounts_attach() come before mounts_enter().
 *
 * After mounts_enter() nothing of the host can be reached by any path, only by the descriptors that
 * came with the plan; and still every target is opened once, below the new root and without magic
 * links, and mounted on by descriptor. So an image or another container that shares a volume wins
 * nothing by exchanging names meanwhile. All of them end the process on failure (report_fail). */
#ifndef AGENT_SHIM_MOUNTS_H
#define AGENT_SHIM_MOUNTS_H

#include "agent/swarm-shim/protocol/plan.h"

struct mounts {
    const struct plan *plan;
    const int *fds; /* the plan's descriptors */
    int sync;
    int root;               /* O_PATH on "/", once entered */
    int proc;               /* our own procfs mount, -1 = none */
    int dev;                /* our own /dev, -1 = none */
    int made[PLAN_FDS_MAX]; /* detached file systems, by index of the plan's mounts */
};

void mounts_place(struct mounts *m, const struct plan *plan, const int *fds, int sync);
void mounts_prepare(struct mounts *m);
void mounts_open_root(struct mounts *m);
void mounts_enter(struct mounts *m);
void mounts_attach(struct mounts *m);
void mounts_protect(struct mounts *m);

/* mkdir -p below the root, mode 0755. Returns an O_PATH descriptor of it, or -1 with errno. */
int mounts_make_dirs(int root, const char *path);

#endif
