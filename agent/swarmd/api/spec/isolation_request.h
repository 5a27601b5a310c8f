/* isolation_request.h - reads CgroupnsMode, CgroupParent, DeviceCgroupRules, MaskedPaths and
 * ReadonlyPaths of a HostConfig. Pure. `e` must not be NULL, and its code 0. */
#ifndef AGENT_API_ISOLATION_REQUEST_H
#define AGENT_API_ISOLATION_REQUEST_H

#include <jansson.h>

#include "common/err.h"
#include "proto/standalone.pb-c.h"

int isolation_request_read(const json_t *host, Standalone *o, struct err *e);

#endif
