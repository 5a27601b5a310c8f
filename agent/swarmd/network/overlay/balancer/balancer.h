/* balancer.h - what leads a container to the tasks of a service, in its own network namespace.
 *
 *     program ── connect 10.0.1.2:80 ──► kernel: 10.0.1.2 is a service ──► 10.0.1.5:80, a task
 *                                                in turn, by nftables  └─► 10.0.1.6:80
 *
 * A service's virtual address (VIP) is translated where a connection begins, to the address of one
 * of its tasks, in turn. Any port, TCP, UDP and the rest. The kernel does it, with the flow's own
 * conntrack entry: there is no idle time-out but the kernel's, and no proxy. The rules are in
 * vip_table.h; packets of known flows do not meet them.
 *
 * A service without tasks refuses at once, unless it `waits`. Flows of a task that is over are
 * reset: the sockets of this namespace that are connected to it are ended where the kernel can do
 * that, UDP clients get another task with their next packet, and what is still sent to it is
 * refused.
 *
 * One balancer per container, whose sockets stay open for as long as it is connected. Blocks for
 * round trips to the kernel; overlay thread only.
 *
 * A privileged container may change the table, and harms itself alone. After an error, and now and
 * then without one, ask balancer_check(). */
#ifndef AGENT_NETWORK_OVERLAY_BALANCER_H
#define AGENT_NETWORK_OVERLAY_BALANCER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/swarmd/network/netlink/conntrack.h"
#include "common/err.h"
#include "common/ip.h"

struct balancer;
struct nft;

/* `dns_port`: where the resolver's sockets of this namespace listen, on 127.0.0.11 (both TCP and
 * UDP): what is sent to its port 53 goes there; 0: there is none. Enters the namespace and comes
 * back to `home_fd`.
 *
 * Services that an earlier agent set there stay in force; balancer_services() names them. Set all
 * that there shall be next, even if there are none: rules of another version are replaced by that.
 */
int balancer_open(struct balancer **ret, int netns_fd, int home_fd, uint16_t dns_port,
                  struct err *e);
void balancer_free(struct balancer *b); /* NULL is fine; leaves the rules in force */
/* Its nftables socket, for other tables of the namespace: balancer_check() need not look at what is
 * committed through it. */
struct nft *balancer_socket(const struct balancer *b);

struct balancer_service {
    struct ip vip4, vip6;    /* vip6 may be none */
    const struct ip *tasks4; /* those that serve; as many as tasks6, unless vip6 is none */
    const struct ip *tasks6;
    size_t n_tasks; /* 0: connections are refused ... */
    bool waits;     /* ... or their first packets dropped */
};

/* Sets services, in one transaction: those named before are replaced, new ones added, and where
 * nothing changes nothing is done. Established flows go on where they are. Each service once. */
int balancer_set(struct balancer *b, const struct balancer_service *services, size_t n,
                 struct err *e);
/* Removes services by their vip4; one that is not there is no error. */
int balancer_unset(struct balancer *b, const struct ip *vips4, size_t n, struct err *e);
/* The vip4 of each service that is set; the array is the caller's to free. */
size_t balancer_services(const struct balancer *b, struct ip **ret);

/* These addresses are nobody's any more: resets the flows to them and from them. First take them
 * out of the services, or clients come back to them. */
int balancer_reset(struct balancer *b, const struct ip *gone, size_t n, struct err *e);
/* For tasks that fail and may recover: new connections to them are not refused. */
int balancer_end_flows(struct balancer *b, const struct ip *tasks, size_t n,
                       enum conntrack_scope scope, struct err *e);
/* Those that an earlier agent has reset, and nobody has welcomed since. Told once; the array is the
 * caller's to free. */
size_t balancer_inherited(struct balancer *b, struct ip **ret);
/* They are somebody's again. */
int balancer_welcome(struct balancer *b, const struct ip *addresses, size_t n, struct err *e);

/* True if the table is there and as this balancer wrote it: one round trip, as long as nobody
 * changed anything. False: the next balancer_set() makes it anew, and has to name all services. */
int balancer_check(struct balancer *b, bool *ret_intact, struct err *e);

#endif
