/* idmap.h - shows files of the host with a container's ids, without touching a byte of them. */
#ifndef AGENT_RUNTIME_IDMAP_H
#define AGENT_RUNTIME_IDMAP_H

#include <stdint.h>

#include "common/err.h"

/* A user namespace that maps 0..65535 to base..base+65535, for idmap_clone(). It has no process;
 * the container's own has the same map. Blocks for about 0.2 ms. */
int idmap_open(uint32_t base, int *ret_fd, struct err *e);

/* The map as text for /proc/PID/uid_map. */
struct idmap_text {
    char s[48];
};
struct idmap_text idmap_text(uint32_t base);

enum idmap_clone_flags {
    IDMAP_RECURSIVE = 1, /* with what is mounted below it */
    IDMAP_READ_ONLY = 2,
};

/* A detached copy of the mount at `path`, id-mapped by `userns_fd` unless that is -1. `flags` are
 * of enum idmap_clone_flags. ERR_UNIMPLEMENTED: the file system cannot be id-mapped. */
int idmap_clone(const char *path, int userns_fd, unsigned flags, int *ret_fd, struct err *e);
/* The same of what `at` is (O_PATH will do), whatever its name leads to by now; `name` is for
 * errors. */
int idmap_clone_open(int at, const char *name, int userns_fd, unsigned flags, int *ret_fd,
                     struct err *e);

#endif
