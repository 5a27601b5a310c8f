/* overlay_links.c - answers the API's questions about this node's overlay networks. */
#include "agent/swarmd/agent_internal.h"
#include "agent/swarmd/network/overlay/overlay.h"

unsigned agent_network_mtu(void *arg, struct id network)
{
    const struct agent *g = arg;
    return g->overlay != NULL ? overlay_mtu(g->overlay, network) : 0;
}

void agent_each_overlay(void *arg,
                        void (*each)(void *arg, struct id id, const char *name, const Network *n),
                        void *each_arg)
{
    const struct agent *g = arg;
    if (g->overlay != NULL)
        overlay_each_network(g->overlay, each, each_arg);
}
