/* mknod.h - makes device nodes for a container in a user namespace, where the kernel refuses to.
 *
 * A seccomp filter suspends each mknod(2) of a character or block device and notifies the shim
 * (seccomp_unotify(2)). A child of the shim makes the node with the caller's root directory, ids,
 * umask and capabilities, one request at a time. As in Docker, any node can be made by a process
 * with CAP_MKNOD, and the devices cgroup decides which can be opened. */
#ifndef AGENT_SHIM_MKNOD_H
#define AGENT_SHIM_MKNOD_H

#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent/shim/plan.h"
#include "agent/shim/report.h"

/* One for the first process, and one for each exec until its last descendant has ended. */
#define MKNOD_LISTENERS_MAX 128

struct shim;

struct mknod_server {
    int listeners[MKNOD_LISTENERS_MAX];
    uint32_t count;
    uint32_t next; /* the listener that is served first, so that none starves */
    ino_t userns;  /* the container's */

    pid_t worker; /* 0 = none; else it works on `request_id` of `request_fd` */
    int request_fd;
    uint64_t request_id;
};

/* In a process on its way into the container, while it has CAP_SYS_ADMIN there: loads the filter
 * if the container's plan asks for it, and sends the listener over `sync`. Where that fails, for
 * example because swarmd itself runs under a listener, mknod(2) stays the kernel's. */
void mknod_intercept(const struct plan *plan, int sync);

/* Records the user namespace of the container's first process, before that runs. */
void mknod_begin(struct shim *s);

/* As report_receive(), but keeps the listeners that arrive and does not return their reports. */
int mknod_receive_report(struct mknod_server *m, int sync, struct report *ret, int *ret_fd);

/* Fills up to MKNOD_LISTENERS_MAX entries and returns their number; mknod_turn() reads them. */
nfds_t mknod_watch(const struct mknod_server *m, struct pollfd *fds);
void mknod_turn(struct shim *s, const struct pollfd *fds, nfds_t n);

/* Answers the request if `pid` was the worker. */
bool mknod_on_exit(struct mknod_server *m, pid_t pid, int wait_status);

#endif
