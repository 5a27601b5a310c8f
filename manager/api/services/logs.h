/* logs.h - streams of log lines under way. */
#ifndef MANAGER_API_LOGS_H
#define MANAGER_API_LOGS_H

#include "manager/api/request/request.h"

/* Ends them all: leadership was lost, or the API closes. */
void logs_end_all(struct api *a);

/* The logs of a stack are those of all its services, always in frames. */
request_handler services_logs, tasks_logs, stacks_logs, tasks_health;

#endif
