/* listeners.h - the ports of this host that its programs listen on: the leader is told, so that no
 * service is published where it could not be reached.
 *
 *     every LISTENERS_MS: sockets that anybody may call ─► others than before? ─► whose are they
 *                                                                                     │
 *                                                       on_change() ◄─────────────────┘
 *
 * Left out is what nobody outside could call (it is bound to loopback), what we hold ourselves for
 * published ports (port.h), and UDP ports that the kernel gives to clients. */
#ifndef AGENT_NETWORK_LISTENERS_H
#define AGENT_NETWORK_LISTENERS_H

#include "common/err.h"
#include "proto/node.pb-c.h"

#define LISTENERS_MS 2000

struct listeners;
struct loop;

/* Looks for the first time soon, and on threads of the pool alone. `cgroup_parent` is that of our
 * containers: a task on the host's own network is known by it. The loop must be a libuv one. */
struct listeners *listeners_new(struct loop *loop, const char *cgroup_parent,
                                void (*on_change)(void *arg), void *arg);
/* Sorted by port, HOST_PORTS_MAX at most; borrowed until the next change. NULL: not looked yet. */
const HostPorts *listeners_now(const struct listeners *l);
/* Finishes the look in hand, frees, then calls `closed`, from the loop. */
void listeners_close(struct listeners *l, void (*closed)(void *arg), void *arg);

/* One look, of the network namespace that the thread is in: the caller's to free. If the sockets
 * are those whose sum is *sum it is not asked whose they are: *ret is NULL then. */
int listeners_read(const char *cgroup_parent, uint64_t *sum, HostPorts **ret, struct err *e);

#endif
