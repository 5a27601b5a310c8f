/* admit.h - the first step of every request: authentication, its role, and the audit log. */
#ifndef AGENT_API_ACCESS_ADMIT_H
#define AGENT_API_ACCESS_ADMIT_H

#include "agent/api/request/context.h"

/* First of all in on_head(). False: refused, and answered. */
bool api_admit(struct api *a, struct http_request *r, enum role *ret_role);

#endif
