/* files.h - which secrets and configs one agent has, and the next message about them.
 *
 * An agent gets those that its tasks are made with, before their assignments, and no others; when
 * no task there needs one any more it is withdrawn. A new task adds what it needs; only to withdraw
 * some are all tasks of the node read, when there is something to send. */
#ifndef MANAGER_DISPATCHER_FILES_H
#define MANAGER_DISPATCHER_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/id.h"
#include "manager/dispatcher/id_table.h"

/* A message is closed when it holds so much: with the largest config it stays below 2 MiB. */
#define FILES_MESSAGE_BYTES (1024 * 1024)

/* So many an agent is believed to have, which is far more than any needs; what it says beyond that
 * is not heard, and comes again if it is needed. */
#define FILES_HAD_MAX (16u * 1024)

struct store;
struct task;

struct files {
    struct id node;
    struct id_table has;     /* ids of resources, as the agent knows them */
    struct id_table missing; /* needed, and not sent yet */
    bool dirty;              /* what is needed must be read anew */
};

/* `has`: what the agent said in SESSION, 16 bytes each. `seed`: random, see id_table.h. */
void files_init(struct files *f, struct id node, const uint8_t *has, size_t n, uint64_t seed);
void files_done(struct files *f);

/* A task of the node was created, changed or removed (then `t` is NULL). One that has other files
 * than before is marked as it is now, and as removed. */
void files_mark(struct files *f, const struct task *t);

/* The next message (packed Files, with secrets in it: the caller's to wipe and free), or NULL if
 * the agent has what it needs. */
uint8_t *files_next(struct files *f, const struct store *store, size_t *ret_len);

#endif
