/* metrics_requests.h - how the API has answered, and how fast, for each route. Pure.
 *
 * No label is a client's text: a path counts under the pattern of route_find_in_swarmd(); one
 * without, like a method that the API does not use, under "other". */
#ifndef AGENT_API_METRICS_REQUESTS_H
#define AGENT_API_METRICS_REQUESTS_H

#include "common/buf.h"

/* Zeroed: nothing was asked yet. */
struct request_counts {
    struct request_count *v;
    size_t n;
};

/* `path` may have a version before it. */
void request_counts_note(struct request_counts *c, const char *method, const char *path, int status,
                         uint64_t took_ns);
void request_counts_write(const struct request_counts *c, struct buf *out);
void request_counts_done(struct request_counts *c);

#endif
