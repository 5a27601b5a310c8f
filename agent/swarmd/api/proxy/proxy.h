/* proxy.h - forwards requests to the manager on this host, with the caller's name. */
#ifndef AGENT_API_PROXY_PROXY_H
#define AGENT_API_PROXY_PROXY_H

#include "agent/swarmd/api/request/context.h"

#define MANAGER_START_WAIT_MS 5000 /* how long a request waits for a manager that is starting */

/* Passes the request on to the manager, from on_head() on; answers 503 where none is. */
void api_proxy(struct api *a, struct http_request *r);
/* Whether this node's manager is not up yet, and has not failed. */
bool api_manager_is_starting(const struct api *a);
/* As api_proxy(), from on_request() on, after waiting a few seconds at most for such a manager: a
 * script's first command after a boot must not fail. */
void api_proxy_when_started(struct api *a, struct http_request *r);

/* Why there is no manager to ask, in Docker's words. */
void api_no_manager(const struct node_info *info, struct err *ret);

#endif
