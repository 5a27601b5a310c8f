/* networks.h - the handlers of /networks, which merge this host's networks with the swarm's. */
#ifndef AGENT_API_NETWORKS_NETWORKS_H
#define AGENT_API_NETWORKS_NETWORKS_H

#include "agent/swarmd/api/request/context.h"

api_handler api_network_list, api_network_inspect, api_network_remove, api_network_create,
    api_network_prune;

#endif
