/* held.h - a request that waits a short time for something that is about to happen. */
#ifndef AGENT_API_REQUEST_HELD_H
#define AGENT_API_REQUEST_HELD_H

#include "agent/swarmd/api/request/context.h"

/* Calls `handler` as soon as `must_wait`, which is polled, returns false, and after `wait_ms` at
 * the latest. If the client goes or swarmd stops meanwhile, the request ends without it. Copies
 * `name`. */
void api_hold(struct api *a, struct http_request *r, const char *name,
              bool (*must_wait)(const struct api *a, const char *name), unsigned wait_ms,
              api_handler *handler);

#endif
