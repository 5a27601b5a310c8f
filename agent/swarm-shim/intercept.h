/* intercept.h - carries out, for a container in a user namespace, two calls that Docker's default
 * capabilities allow and the kernel refuses there: mknod(2) of a device, and socket(2) of a raw
 * socket on the host's network.
 *
 * A seccomp filter suspends the call and notifies the shim (seccomp_unotify(2)). A child of the
 * shim carries it out if the caller has CAP_MKNOD or CAP_NET_RAW, one request at a time. As in
 * Docker, any node can be made, and the devices cgroup decides which can be opened. */
#ifndef AGENT_SHIM_INTERCEPT_H
#define AGENT_SHIM_INTERCEPT_H

#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent/swarm-shim/protocol/plan.h"
#include "agent/swarm-shim/protocol/report.h"

/* One for the first process, and one for each exec until its last descendant has ended. */
#define INTERCEPT_LISTENERS_MAX 128

struct shim;

struct intercept_server {
    int listeners[INTERCEPT_LISTENERS_MAX];
    uint32_t count;
    uint32_t next; /* the listener that is served first, so that none starves */
    ino_t userns;  /* the container's */

    pid_t worker; /* 0 = none; else it works on `request_id` of `request_fd` */
    int request_fd;
    uint64_t request_id;
};

/* In a process on its way into the container, while it has CAP_SYS_ADMIN there: loads the filter
 * if the container's plan asks for it, and sends the listener over `sync`. Where that fails, for
 * example because swarmd itself runs under a listener, the calls stay the kernel's. */
void intercept_load(const struct plan *plan, int sync);

/* Records the user namespace of the container's first process, before that runs. */
void intercept_begin(struct shim *s);

/* As report_receive(), but keeps the listeners that arrive and does not return their reports. */
int intercept_receive_report(struct intercept_server *m, int sync, struct report *ret, int *ret_fd);

/* Fills up to INTERCEPT_LISTENERS_MAX entries and returns their number; intercept_turn() reads
 * them. */
nfds_t intercept_watch(const struct intercept_server *m, struct pollfd *fds);
void intercept_turn(struct shim *s, const struct pollfd *fds, nfds_t n);

/* Answers the request if `pid` was the worker. */
bool intercept_on_exit(struct intercept_server *m, pid_t pid, int wait_status);

#endif
