/* manager_process_internal.h - what manager_process.c and manager_aside.c share. */
#ifndef AGENT_NODE_MANAGER_PROCESS_INTERNAL_H
#define AGENT_NODE_MANAGER_PROCESS_INTERNAL_H

#include "agent/node/supervisor/manager_process.h"
#include "agent/node/supervisor/pulse.h"
#include "common/loop.h"
#include "common/work.h"

enum phase { DOWN, CONNECTING, REPLACING, STARTING, UP, STOPPING };

struct manager_process {
    struct loop *loop;
    const struct manager_process_ops *ops;
    void *arg;
    char *program, *user, *state_dir, *backup_dir, *run_dir, *api_socket, *control_socket,
        *log_level;
    bool log_json;

    enum phase phase;
    ManagerStart *order; /* NULL: not to run */
    bool tried_to_adopt; /* in this try */
    bool has_old_papers; /* it was given others than are in `order`, or we cannot know */
    struct rpc *conn;
    struct process *process; /* NULL: none, or one to adopt that we could not get hold of */
    struct pulse pulse;      /* while it is UP */
    uint64_t backoff_ms, up_since_ms;
    struct timer timer; /* backoff; the patience with a stop, and with one that hung up */
    struct err why;
    void (*certificate_cb)(void *arg, int rv, const struct err *e);
    void (*keys_cb)(void *arg, int rv, const struct err *e);
    void (*stopped)(void *arg);

    size_t n_alive;    /* connections and a process that libuv still holds */
    struct work sweep; /* of directories that were moved aside before the last one */
    bool sweeping;
    bool keeps_as_damaged;

    bool closing;
    void (*closed)(void *arg);
    void *closed_arg;
    struct defer finish_close;
};

/* Ends manager_process_close() if that has been called and nothing is alive any more. */
void manager_process_finish_close(struct manager_process *m);

#endif
