/* overlay_network_json.h - an overlay network as a node shows it without asking a manager: from
 * what the leader has sent with the network's endpoint table. Pure. */
#ifndef AGENT_API_OVERLAY_NETWORK_JSON_H
#define AGENT_API_OVERLAY_NETWORK_JSON_H

#include <jansson.h>

#include "common/id.h"
#include "proto/objects.pb-c.h"

/* Without members. Has the keys of manager/api/encode/encode_network.c. */
json_t *overlay_network_json(struct id id, const char *name, const Network *n);

#endif
