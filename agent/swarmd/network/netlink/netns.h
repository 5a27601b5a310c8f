/* netns.h - going into a container's network namespace, and back.
 *
 * A socket speaks of the namespace that its thread was in when it was opened, for ever after: so a
 * visit is as short as that. Only on threads that work on the network: whoever is away meanwhile
 * would see the wrong host. */
#ifndef AGENT_NETWORK_NETNS_H
#define AGENT_NETWORK_NETNS_H

#include "common/err.h"

/* The calling thread's own namespace: the way back. A descriptor, or less than 0. */
int netns_own(struct err *e);

int netns_enter(int netns_fd, struct err *e);
/* The process ends if there is no way back: it would work on somebody else's interfaces. */
void netns_return(int home_fd);

/* As socket(2), in the namespace of the socket `neighbour_fd`. Any thread may call it: the thread
 * is back when it returns. */
int netns_socket_beside(int neighbour_fd, int family, int type);

#endif
