/* autoscale.h - sets the replicas of services by their load.
 *
 *     every NEED_PERIOD_MS:  the last round's reports ─► usage.h ─► need.h ─► ScaleService
 *                            STATS_REQUEST to the nodes that have tasks of such services
 *
 * Without an autoscaled service no timer runs. Lives on the leader only. */
#ifndef MANAGER_AUTOSCALE_AUTOSCALE_H
#define MANAGER_AUTOSCALE_AUTOSCALE_H

#include <stddef.h>
#include <stdint.h>

#include "common/id.h"

/* A state that has ended is kept so long, and figures may be missing so long, before the store
 * learns of it. So a load near a threshold does not keep Raft busy. */
#define AUTOSCALE_REPORT_DELAY_MS 60000

struct autoscaler;
struct loop;
struct node_calls;
struct route_traffic;
struct store;

/* Borrows all. */
struct autoscaler *autoscaler_new(struct loop *loop, struct store *store,
                                  const struct route_traffic *traffic, struct node_calls *calls);
void autoscaler_free(struct autoscaler *a); /* NULL is fine */

#endif
