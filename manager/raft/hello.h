/* hello.h - the first words of two managers on a raft connection, as bytes: the length (4 bytes,
 * big-endian), then a RaftHello (proto/node.proto). What comes behind it is libraft's. Pure. */
#ifndef MANAGER_RAFT_HELLO_H
#define MANAGER_RAFT_HELLO_H

#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/id.h"
#include "proto/node.pb-c.h"

#define HELLO_PROTOCOL  1
#define HELLO_BYTES_MAX 8192 /* all of a ring of data keys takes 3 KiB */

/* On the heap. */
uint8_t *hello_write(const RaftHello *h, size_t *ret_n);

/* 1: *ret is the hello that `in` begins with, in its first *ret_n bytes; message_wipe_free() it.
 * 0: not all of it is there yet. ERR_LIMIT, ERR_CORRUPT: it is no hello. */
int hello_read(const struct buf *in, RaftHello **ret, size_t *ret_n);

/* 0 if the hello is of our protocol, cluster and epoch; else why not. */
int hello_check_cluster(const RaftHello *h, struct id cluster_id, uint64_t epoch, struct err *e);

/* Frees the data keys and their ids, which were added to a hello on the stack. */
void hello_free_keys(RaftHello *h);

/* Wipes and empties what was read: a hello may hold data keys. */
void hello_forget(struct buf *in);

#endif
