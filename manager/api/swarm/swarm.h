/* swarm.h - the handlers of /swarm, and the manager's parts of swarmd's /info and /metrics. */
#ifndef MANAGER_API_SWARM_SWARM_H
#define MANAGER_API_SWARM_SWARM_H

#include "manager/api/request/request.h"

/* swarm.c */
request_handler swarm_inspect, swarm_update, swarm_info;

/* metrics.c */
request_handler metrics_show;

#endif
