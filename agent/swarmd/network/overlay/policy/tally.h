/* tally.h - the connections that this node's policies have refused, by service, caller and port.
 *
 * It is bounded, whatever callers do. Beyond TALLY_SERVICE_ROWS_MAX rows, a service's counts go to
 * one row without a caller. Beyond TALLY_ROWS_MAX, the row that has been idle longest is dropped.
 * Pure. */
#ifndef AGENT_NETWORK_OVERLAY_TALLY_H
#define AGENT_NETWORK_OVERLAY_TALLY_H

#include "common/id.h"
#include "proto/network_policy.pb-c.h"

#define TALLY_SERVICE_ROWS_MAX 32
#define TALLY_ROWS_MAX         512

struct tally_row {
    PolicyRefusal *refusal;
    char *service_name, *network_name; /* the second may be "" */
};

/* Zeroed: empty. */
struct tally {
    struct tally_row *rows;
    size_t n;
};
void tally_done(struct tally *t);

/* Adds `r->count`; borrows all. The rows of an earlier service of that name are dropped. */
void tally_add(struct tally *t, const PolicyRefusal *r, const char *service_name,
               const char *network_name);

#endif
