/* transfer.h - moves files between a client's session and the disk, on a thread of its own. */
#ifndef AGENT_SWARM_BUILD_BUILDKIT_TRANSFER_H
#define AGENT_SWARM_BUILD_BUILDKIT_TRANSFER_H

#include <stdint.h>

#include "common/err.h"

struct grpc_conn;
struct http_fields;
struct loop;
struct transfer;

enum transfer_kind { TRANSFER_RECEIVE_DIRECTORY, TRANSFER_SEND_DIRECTORY, TRANSFER_SEND_FILE };

/* Once, also after a cancel, when `path` is no longer used. `e` is NULL on success. */
typedef void (*transfer_done_cb)(void *arg, uint64_t bytes, const struct err *e);

/* Copies its arguments. NULL on failure, and then `done` is not called. */
struct transfer *transfer_start(struct loop *loop, struct grpc_conn *session,
                                enum transfer_kind kind, const struct http_fields *metadata,
                                const char *path, transfer_done_cb done, void *arg, struct err *e);
uint64_t transfer_bytes(const struct transfer *t);
void transfer_cancel(struct transfer *t);

#endif
