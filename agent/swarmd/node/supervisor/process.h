/* process.h - one process that we watch: started here, or found running.
 *
 * A found one is held by a pidfd, so that neither its end is missed nor a stranger killed whose pid
 * is the same by then. Whoever lets go of a process (process_close) leaves it running.
 *
 * On a libuv loop. */
#ifndef AGENT_NODE_PROCESS_H
#define AGENT_NODE_PROCESS_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/err.h"

struct loop;
struct passwd;
struct process;

/* It has ended: "was killed by signal 9", "exited with code 1", "ended" (found ones do not tell).
 * Once, from the loop, and never after process_close(). */
typedef void (*process_exit_cb)(void *arg, const char *how);

struct process_spec {
    const char *const *args;   /* NULL-terminated; args[0] is the program's path */
    const struct passwd *user; /* NULL: as we are */
    int control_fd;            /* becomes its descriptor 3; borrowed */
};

/* Starts it in a session of its own, in /, with our standard error as its only output. */
int process_spawn(struct process **ret, struct loop *loop, const struct process_spec *spec,
                  process_exit_cb cb, void *arg, struct err *e);

/* Watches one that runs. `pid` must be known to be it at this moment (a line to it is open). */
int process_adopt(struct process **ret, struct loop *loop, pid_t pid, process_exit_cb cb, void *arg,
                  struct err *e);

pid_t process_pid(const struct process *p);
void process_kill(struct process *p); /* SIGKILL; its exit callback follows */

/* Is the file at `path` the very one that it runs? Below 0: one of the two cannot be seen.
 *
 * The same device and inode are the same program: an inode in use is not used again, and the kernel
 * lets nobody write to a file that runs. A new version, which takes the place of the old file, has
 * another one. What a program says of itself would be less: two builds of one version say the same,
 * and an old one does not know the question. */
int process_runs(const struct process *p, const char *path, bool *ret, struct err *e);

/* Lets go of it, frees, then calls `closed` with the owner's `arg`, from the loop. */
void process_close(struct process *p, void (*closed)(void *arg));

#endif
