/* top.h - picks a container's processes out of what ps says of the host's. Pure. */
#ifndef AGENT_API_TOP_H
#define AGENT_API_TOP_H

#include <jansson.h>

#include "common/err.h"

/* {"Titles": [...], "Processes": [[...], ...]} of the lines of `said` whose PID is one of `pids`,
 * which are one a line. Changes `said`. NULL if it has no column PID. */
json_t *top_json(char *said, const char *pids, struct err *e);

#endif
