/* events.h - GET /events. Events are published with api_event(). */
#ifndef AGENT_API_EVENTS_EVENTS_H
#define AGENT_API_EVENTS_EVENTS_H

#include "agent/swarmd/api/request/context.h"

api_handler api_events;

void api_events_done(struct api *a);

#endif
