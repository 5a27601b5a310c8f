/* listen_wait.h - waits until a container listens on a TCP port that others can reach.
 *
 * It reads the kernel's tables, so the container sees no connection. Some tasks never listen, so
 * the wait is bounded. */
#ifndef AGENT_EXECUTOR_LISTEN_WAIT_H
#define AGENT_EXECUTOR_LISTEN_WAIT_H

#include <sys/types.h>

#include "proto/objects.pb-c.h"

struct listen_wait;
struct loop;

/* `pid` is a process of the container. Calls `ended` once, from the loop, unless freed before. */
struct listen_wait *listen_wait_new(struct loop *loop, const TaskSpec *spec, pid_t pid,
                                    void (*ended)(void *arg), void *arg);
void listen_wait_free(struct listen_wait *w); /* NULL is fine */

#endif
