/* outliers.h - finds the replicas that fail most of their requests while another one succeeds, as
 * when one has lost its database. A replica that accepts requests and answers none fails too. Pure.
 *
 * An outlier gets the least weight that HAProxy has. The few requests that it still gets show when
 * it has recovered, and it gets all if the others are gone. A route with two versions has no
 * outliers, because the update must see how the new one does. */
#ifndef AGENT_ROUTES_OUTLIERS_H
#define AGENT_ROUTES_OUTLIERS_H

#include "agent/swarmd/network/routes/routing.h"
#include "proto/route.pb-c.h"

#define OUTLIERS_QUESTION "show stat -1 4 -1"

/* Zeroed: there are none. */
struct outliers {
    struct map servers; /* by name; empty while nothing is watched */
    uint64_t watch_until_ms, asked_ms;
};
void outliers_done(struct outliers *o);

/* Servers are watched for a while after errors or slow requests, and while there is an outlier. */
void outliers_count(struct outliers *o, const RouteTraffic *t, const struct routing *r,
                    uint64_t now_ms);
bool outliers_are_due(const struct outliers *o, uint64_t now_ms);
/* `answer` is that to OUTLIERS_QUESTION. Returns whether the outliers have changed. */
bool outliers_take(struct outliers *o, char *answer, const struct routing *r, uint64_t now_ms);

/* Sets the weights of the tasks. */
void outliers_apply(const struct outliers *o, struct routing *r);

#endif
