/* netlink.h - a question over a netlink socket, and its answer.
 *
 * A socket speaks of the network namespace that its thread was in when it was opened, whatever the
 * thread does later. Blocks for as long as the kernel takes to answer. */
#ifndef AGENT_NETWORK_NETLINK_H
#define AGENT_NETWORK_NETLINK_H

#include <libmnl/libmnl.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

/* `bus` is NETLINK_NETFILTER or another; `name` is what people call it. */
int netlink_open(struct mnl_socket **ret, int bus, const char *name, struct err *e);
/* Whether a socket of netlink_open() has this port (nlmsg_pid): what it did is told to all who
 * listen, us too. */
bool netlink_is_ours(uint32_t port);

/* Sends the message and shows `cb` each part of the answer (NULL: only the verdict is wanted). What
 * is no dump needs NLM_F_ACK, which ends its answer. Returns 0 or an errno, for only the caller
 * knows what it asked; EINTR: the table changed while it was dumped, so ask again. */
int netlink_ask(struct mnl_socket *s, struct nlmsghdr *nlh, mnl_cb_t cb, void *arg);

/* Puts a new socket of the same namespace in the place of one whose answer is longer than anybody
 * wants to read: `cb` had returned MNL_CB_ERROR. */
int netlink_renew(struct mnl_socket **s, int bus, const char *name, struct err *e);

#endif
