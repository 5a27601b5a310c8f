/* device_request.h - reads DeviceRequests of a HostConfig: --gpus, and --device vendor/class=name.
 * Pure. `e` must not be NULL, and its code 0. */
#ifndef AGENT_API_DEVICE_REQUEST_H
#define AGENT_API_DEVICE_REQUEST_H

#include <jansson.h>

#include "common/err.h"
#include "proto/objects.pb-c.h"

#define DEVICE_REQUESTS_MAX 256 /* devices, with those of HostConfig.Devices */

/* Adds each to the devices of `c`, by its CDI name (common/linux/cdi_name.h) and without a target.
 */
int device_request_read(const json_t *host, ContainerSpec *c, struct err *e);

#endif
