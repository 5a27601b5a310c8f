/* publish.h - what the ingress network publishes on this host: from wire.h's numbers to ingress.h.
 *
 * Of a network on which this host has no place nothing is published. Overlay thread only. */
#ifndef AGENT_NETWORK_OVERLAY_PUBLISH_H
#define AGENT_NETWORK_OVERLAY_PUBLISH_H

#include "common/err.h"

struct fabric_change;
struct ingress;
struct seat;
struct wire;
struct wire_news;

/* A container on the ingress network is reached at its service's published ports, and answers
 * clients by the node that they have asked. `home_fd`: the thread's own network namespace. */
int publish_seat(struct seat *s, int home_fd, struct err *e);

/* Its bridge is there; `c` was taken in. */
int publish_change(struct ingress *g, struct wire *w, int home_fd, const struct fabric_change *c,
                   const struct wire_news *news, struct err *e);
/* The network has gone, or this host's place on it. */
int publish_end(struct ingress *g, struct wire *w, struct err *e);
/* Logs what was not as it should be, and mends it. */
int publish_check(struct ingress *g, struct wire *w, struct err *e);

#endif
