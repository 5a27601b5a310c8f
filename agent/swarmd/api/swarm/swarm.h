/* swarm.h - the handlers that take this host into a swarm or out of it. */
#ifndef AGENT_API_SWARM_SWARM_H
#define AGENT_API_SWARM_SWARM_H

#include "agent/swarmd/api/request/context.h"

/* ---- swarm.c ---- */

api_handler api_swarm_init, api_swarm_join, api_swarm_leave, api_swarm_unlock;

/* "" is active. */
int api_parse_availability(const char *word, NodeSpec__Availability *ret, struct err *e);

/* ---- rejoin.c ---- */

api_handler api_swarm_rejoin;

/* ---- restore.c ---- */

api_handler api_swarm_restore;

#endif
