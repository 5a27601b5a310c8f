/* wire.h - how the dispatcher speaks to one agent: an rpc connection, or a test's record of it. */
#ifndef MANAGER_DISPATCHER_WIRE_H
#define MANAGER_DISPATCHER_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* On a slow line answers to heartbeats stand behind what waits. */
#define WIRE_QUEUE_BYTES (128u * 1024)

struct host_watch;
struct rpc;

struct wire_ops {
    int (*note)(void *conn, uint16_t method, const void *p, size_t n); /* 0, ERR_LIMIT, ERR_EOF */
    void (*reply)(void *conn, uint64_t call_id, const void *p, size_t n);
    void (*fail)(void *conn, uint64_t call_id, int code, const char *msg);
    void (*close)(void *conn);
    bool (*is_full)(void *conn); /* WIRE_QUEUE_BYTES wait to be sent: more must wait */
    /* Where the agent is, without port, into `out`; "" if unknown. */
    void (*address)(void *conn, char *out, size_t size);
    /* Instead of close(): the agent has gone, and its host is watched (host_watch.h). Both the
     * function and its result may be NULL. */
    struct host_watch *(*watch_host)(void *conn);
    /* The agent's kernel has acknowledged all that was sent. May be NULL: not known. */
    bool (*is_delivered)(void *conn);
    /* When the agent's last bytes came; UINT64_MAX if some wait to be read. May be NULL. */
    uint64_t (*heard_ms)(void *conn);
};

/* For `struct rpc *`. */
extern const struct wire_ops wire_rpc;

#endif
