/* vfork.h - a child process that borrows our memory until it execs or exits.
 *
 * Unlike fork() it copies no page tables, so its cost does not grow with swarmd's size. Unlike
 * posix_spawn() it takes flags of clone(2), and does not spend two system calls on each signal. */
#ifndef COMMON_VFORK_H
#define COMMON_VFORK_H

#include <sys/types.h>

/* For the child's function: a sanitizer would take it for the thread that waits for it. */
#define VFORK_CHILD __attribute__((no_sanitize("address", "thread", "undefined")))

/* Runs `child` in a new process, and returns its pid once it has called exec or returned; -1 with
 * errno set if there is none. `flags` are added to CLONE_VM | CLONE_VFORK. The caller reaps it.
 *
 * Our other threads keep running, so `child` may call nothing but syscall(). All signals are
 * blocked in it and must stay so until exec: their handlers are ours. */
pid_t vfork_run(int flags, int (*child)(void *arg), void *arg);

/* Waits for such a child to end, whatever its exit signal. */
void vfork_reap(pid_t pid);

#endif
