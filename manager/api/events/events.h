/* events.h - what happens in the swarm, as a stream of JSON lines (Docker Engine API 1.47,
 * SystemEvents).
 *
 * Every manager tells what it applies. The last 256 events are kept for `since`. A client that
 * does not read is dropped rather than waited for. */
#ifndef MANAGER_API_EVENTS_H
#define MANAGER_API_EVENTS_H

#include <stdbool.h>

#include "manager/api/request/request.h"

struct events;

struct events *events_new(struct api *a);
void events_on_leadership(struct events *ev, bool is_leader); /* watches the store */
void events_end_all(struct events *ev);                       /* ends the streams */
void events_free(struct events *ev); /* no stream may be left; NULL is fine */

request_handler events_stream;

#endif
