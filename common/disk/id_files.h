/* id_files.h - small files of one directory, each about one thing: <dir>/<its id><suffix>.
 *
 *     put, put, put ─► the latest content of each file ─► a worker writes it, whole or not at all
 *
 * For what a daemon must know again after a restart and need not wait for: a crash may lose the
 * last moments. A write that fails is logged and tried again a second later. On a loop without
 * libuv (tests) files are written at once. Contents may be secret: the files are 0600, the
 * directory 0700, and memory is wiped. Each has a checksum, as a protobuf field (checksum.h). */
#ifndef COMMON_ID_FILES_H
#define COMMON_ID_FILES_H

#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/id.h"

struct id_files;
struct loop;

/* Makes the directory if it is missing. `what` is for the log ("tasks on disk"). Borrows loop and
 * `what`. */
int id_files_new(struct id_files **ret, struct loop *loop, const char *dir, const char *what,
                 struct err *e);

/* Takes `p`, from the heap. */
void id_files_put(struct id_files *f, struct id id, const char *suffix, uint8_t *p, size_t n);
void id_files_remove(struct id_files *f, struct id id, const char *suffix);

/* Writes what waits (once more, if it fails), frees, then calls `closed`. */
void id_files_close(struct id_files *f, void (*closed)(void *arg), void *arg);

/* ---- reading, which blocks: at the start ---- */

/* Calls `each` for the id of every file with this suffix, until one returns less than 0. */
int id_files_each(struct id_files *f, const char *suffix,
                  int (*each)(void *arg, struct id id, struct err *e), void *arg, struct err *e);

/* 1: read. 0: there is none, or none that could be of use: what is too large or damaged is moved
 * aside. Less: it cannot be read now, which is not to be taken for that. */
int id_files_read(struct id_files *f, struct id id, const char *suffix, size_t bytes_max,
                  struct buf *ret, struct err *e);

/* Renames what makes no sense to <name>.bad, with a line in the log. */
void id_files_move_aside(struct id_files *f, struct id id, const char *suffix, const char *why);

#endif
