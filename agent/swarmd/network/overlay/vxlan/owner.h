/* owner.h - whose a neighbour on a VXLAN device is. The kernel keeps this number with the entry;
 * `ip neigh` shows it as "proto". */
#ifndef AGENT_NETWORK_OVERLAY_OWNER_H
#define AGENT_NETWORK_OVERLAY_OWNER_H

enum owner {
    OWNER_ROW = 115,    /* an endpoint on another host: device_sync() adds and deletes it */
    OWNER_MEMBER = 116, /* a container here: member_connect() and member_disconnect() do */
};

#endif
