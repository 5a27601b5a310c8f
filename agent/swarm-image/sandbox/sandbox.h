/* sandbox.h - the children that touch foreign bytes, and what is taken from them first.
 *
 * swarm-image's first process (the *keeper*) is root and parses no archive, no compression and no
 * HTTP. It forks children for that:
 *
 *     SANDBOX_FETCH    speaks HTTP. Unprivileged user, no capabilities, may write no file by path
 *                      (Landlock), only to descriptors it is handed; may not exec, mount, trace.
 *     SANDBOX_INFLATE  decompresses. An empty root, no network, and no system call but read, write
 *                      and memory.
 *     SANDBOX_UNTAR    makes files. Its root is the target directory; no network; only the
 *                      capabilities that files with owners and modes need: CHOWN, DAC_OVERRIDE,
 *                      FOWNER, FSETID, SETFCAP. (Not MKNOD: an overlayfs whiteout, device 0:0, may
 *                      be made by anybody; other device nodes are left out.)
 *     SANDBOX_INSIDE   the same rights, and it may read files too; its root is a container's
 *                      (inside.h).
 *     SANDBOX_PROGRAM  runs git. Unprivileged user, no capabilities, the host's network, a root
 *                      that its caller puts together; may not mount or trace.
 *     SANDBOX_SCANNER  runs syft or osv-scanner. The same, without network or further processes.
 *                      It has DAC_READ_SEARCH, or an image could hide packages behind mode 0700.
 *
 * A child dies with its keeper. If any step of the confinement fails, the child ends before it has
 * read a byte. */
#ifndef AGENT_SWARM_IMAGE_SANDBOX_H
#define AGENT_SWARM_IMAGE_SANDBOX_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/err.h"

enum sandbox {
    SANDBOX_FETCH,
    SANDBOX_INFLATE,
    SANDBOX_UNTAR,
    SANDBOX_INSIDE,
    SANDBOX_PROGRAM,
    SANDBOX_SCANNER
};

#define SANDBOX_UID 65534 /* nobody */

#define SANDBOX_FDS_MAX  4 /* a child finds its descriptors as 3, 4, ... */
#define SANDBOX_FIRST_FD 3

/* Starts a child in its sandbox. It sees `root` (a directory; ignored for SANDBOX_FETCH) as "/",
 * has copies of the `n` descriptors `fds` as 3, 4, ... and stderr, runs `run(arg)` and exits with
 * what that returns (0-255). `file_bytes_max` bounds any file it writes. Returns the pid; the
 * caller waits for it. Must be called from a single-threaded process. */
pid_t sandbox_spawn(enum sandbox kind, const char *root, const int *fds, size_t n,
                    uint64_t file_bytes_max, int (*run)(void *arg), void *arg, struct err *e);

/* The same for SANDBOX_INSIDE. The child finds its root by `enter(arg)`, with all the rights and
 * descriptors of the keeper: that returns a descriptor which is to stay open, or below 0 to end. */
pid_t sandbox_spawn_inside(const int *fds, size_t n, uint64_t file_bytes_max,
                           int (*enter)(void *arg), int (*run)(void *arg), void *arg,
                           struct err *e);
/* The same for SANDBOX_PROGRAM. Whatever the child starts ends with it. */
pid_t sandbox_spawn_program(const int *fds, size_t n, uint64_t file_bytes_max,
                            int (*enter)(void *arg), int (*run)(void *arg), void *arg,
                            struct err *e);
/* The same for SANDBOX_SCANNER. */
pid_t sandbox_spawn_scanner(const int *fds, size_t n, uint64_t file_bytes_max,
                            int (*enter)(void *arg), int (*run)(void *arg), void *arg,
                            struct err *e);

/* Has the C library read the files that it loads on first use, so that a child does not take them
 * from a container or an image (CVE-2019-14271). */
void sandbox_load_host_files(void);

#endif
