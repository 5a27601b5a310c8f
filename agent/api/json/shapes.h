/* shapes.h - the types of those members of requests that no handler reads by a typed getter: what
 * is only refused, discarded or kept. For api_body_as(). */
#ifndef AGENT_API_SHAPES_H
#define AGENT_API_SHAPES_H

#include "common/api/json_shape.h"

extern const struct shape api_container_shape[];   /* create, commit */
extern const struct shape api_host_config_shape[]; /* update */
extern const struct shape api_exec_shape[];        /* create, start */
extern const struct shape api_network_shape[];     /* create, disconnect */

#endif
