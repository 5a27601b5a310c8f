/* prober.h - the leader's measurements of the way to other nodes (probe.h), one after the other, on
 * a thread of their own that is there from the first one on. Loop's thread. */
#ifndef AGENT_NETWORK_OVERLAY_PROBER_H
#define AGENT_NETWORK_OVERLAY_PROBER_H

#include "proto/node.pb-c.h"

struct loop;
struct prober;

/* `on_probed` gets the answer to each NetworkProbe, borrowed for the call. */
struct prober *prober_new(struct loop *loop, void (*on_probed)(void *arg, const NetworkProbed *p),
                          void *arg);
void prober_start(struct prober *p, const NetworkProbe *q);
/* Ends what is being measured, without an answer; frees, and calls `closed`: at once if nothing was
 * ever measured, else from the loop. */
void prober_close(struct prober *p, void (*closed)(void *arg), void *arg);

#endif
