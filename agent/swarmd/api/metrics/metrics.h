/* metrics.h - GET /metrics (docs/reference/metrics.md): on the API's sockets, and on a port that
 * serves nothing else.
 *
 *     rest ─► ask the manager ─► containers, a few in each turn
 *          ─► answers, one in each turn ─► rest
 *
 * Those who ask while a round is under way share the next one, and between rounds there is a rest:
 * however many scrape, and however many containers there are, the loop stays free for heartbeats.
 * Lives as long as the api. */
#ifndef AGENT_API_METRICS_H
#define AGENT_API_METRICS_H

#include <stdint.h>

#include "agent/swarmd/api/request/context.h"

#define METRICS_SCRAPES_MAX    16   /* that wait; more are refused */
#define METRICS_OF_PORT_MAX    12   /* of them from the port, which asks nobody who he is */
#define METRICS_OF_ADDRESS_MAX 4    /* of those, and of the port's connections, from one address */
#define METRICS_CONTAINERS_MAX 2000 /* that have series of their own */
#define METRICS_PER_TURN       16   /* containers: a few files of the kernel's each */
#define METRICS_REST_MS        100

struct metrics;

struct metrics *metrics_new(struct api *a);
/* Refuses those who wait, and closes the port; api_close() waits for that. */
void metrics_close(struct metrics *m);
void metrics_free(struct metrics *m);

api_handler api_metrics;
/* http_server_ops.on_answer of the API's server; `arg` is the api. */
void api_note_answer(const struct http_request *r, void *arg, int status, uint64_t took_ns);

#endif
