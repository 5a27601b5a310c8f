/* mknod_worker.h - carries out one intercepted mknod(2) in the place of its caller (mknod.h). */
#ifndef AGENT_SHIM_MKNOD_WORKER_H
#define AGENT_SHIM_MKNOD_WORKER_H

/* The caller may not make device nodes: the kernel runs the call and reports the error. */
#define MKNOD_LEAVE_TO_KERNEL 255

struct seccomp_notif;
struct shim;

/* Runs in a child of the shim, which can only exit afterwards. Returns 0, an errno value, or
 * MKNOD_LEAVE_TO_KERNEL. */
int mknod_worker_run(const struct shim *s, int listener, const struct seccomp_notif *request);

#endif
