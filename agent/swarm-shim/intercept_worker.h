/* intercept_worker.h - carries out one intercepted call in the place of its caller (intercept.h).
 */
#ifndef AGENT_SHIM_INTERCEPT_WORKER_H
#define AGENT_SHIM_INTERCEPT_WORKER_H

/* The caller lacks the capability: the kernel runs the call and reports the error. */
#define INTERCEPT_LEAVE_TO_KERNEL 255

struct seccomp_notif;
struct shim;

/* Runs in a child of the shim, which can only exit afterwards. Returns 0, an errno value, or
 * INTERCEPT_LEAVE_TO_KERNEL. */
int intercept_worker_run(const struct shim *s, int listener, const struct seccomp_notif *request);

#endif
