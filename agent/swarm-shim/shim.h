/* shim.h - the shim's own state: one container, who is connected, and what runs.
 *
 * The shim is one process with one loop (main.c) and no heap: everything it will ever need lies in
 * one `struct shim`. It is the parent of the container's first process and a subreaper. */
#ifndef AGENT_SHIM_SHIM_H
#define AGENT_SHIM_SHIM_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent/swarm-shim/intercept.h"
#include "agent/swarm-shim/log.h"
#include "agent/swarm-shim/protocol/plan.h"
#include "agent/swarm-shim/protocol/protocol.h"
#include "agent/swarm-shim/protocol/report.h"
#include "agent/swarm-shim/relay.h"

#define SHIM_CONNS_MAX 4
#define SHIM_EXECS_MAX (SHIM_CAPTURES_MAX + SHIM_RUNS_MAX)

struct exec_slot {
    bool used;
    bool is_run; /* of SHIM_RUN: hears when it has begun */
    uint64_t tag;
    int conn;            /* index of who asked, -1 if they have gone */
    pid_t pid;           /* who execs, 0 until the helper has told us */
    int sync, out;       /* -1 = closed */
    int64_t deadline_ms; /* monotonic, 0 = none */
    uint32_t sweeps;     /* rounds of killing since the timeout */
    uint32_t flags;      /* enum shim_reply_flag */
    bool failed;         /* never got to exec: `report` says why */
    struct report report;
    size_t len;
    char *text; /* SHIM_TEXT_MAX bytes; NULL of a run */
};

struct shim {
    struct shim_status status;
    struct plan *plan; /* an exec gets the same limits from it */
    int fds[PLAN_FDS_MAX];
    uint32_t fd_count;

    int conns[SHIM_CONNS_MAX]; /* -1 = free */
    int listener, signals;
    bool reaped;         /* we may go */
    bool is_terminating; /* terminate.h */
    int64_t kill_at_ms;  /* monotonic, 0 = never */

    /* The request that waits for the container's child: PLAN, then START. */
    int waiting_conn;
    uint64_t waiting_tag;
    int64_t waiting_until_ms; /* of beside_check_start(); 0 = it does not watch */

    int sync;  /* the child's reports, -1 = closed */
    int pidfd; /* of the container's first process, -1 = none */
    int pty, stdin_fd;
    uint64_t ns_flags; /* what an exec has to join */
    uint32_t stdio_uid, stdio_gid;
    int task_fds[PLAN_TASKS_MAX], cgroup_fd, oom_fd;
    int kept[SHIM_KEPT_MAX]; /* swarmd's, which must not end with it */
    uint32_t kept_count;
    struct report failure; /* kind REPORT_FAILED if the container never ran */

    /* The first process has ended, and what it said last is on its way. */
    bool ending;
    int wait_status;
    uint64_t said_until[2]; /* log_stream.taken, by enum relay_stream */

    struct log log;
    struct log_stream out, err;
    struct exec_slot execs[SHIM_EXECS_MAX]; /* the captured ones first */
    struct relay relay;
    struct intercept_server intercept;
    char texts[SHIM_CAPTURES_MAX][SHIM_TEXT_MAX];
};

int64_t shim_now_ns(void); /* wall clock */
int64_t shim_now_ms(void); /* monotonic */
void shim_close(int *fd);  /* and sets it to -1; -1 is fine */
void shim_drop_kept(struct shim *s);

#endif
