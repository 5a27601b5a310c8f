/* sampler.h - measures what this node's tasks use, when the leader asks (proto/stats.proto).
 *
 * A rate needs two samples. The first request takes both, SAMPLER_PERIOD_MS apart; later ones
 * compare with the one before, and those within a period share it. A sampler exists only from a
 * request until none has come for SAMPLER_IDLE_MS.
 *
 * The history has a sampler of its own, so that its rates cover the whole minute between requests.
 */
#ifndef AGENT_API_TASKS_SAMPLER_H
#define AGENT_API_TASKS_SAMPLER_H

#include "agent/swarmd/api/request/context.h"
#include "proto/stats.pb-c.h"

#define SAMPLER_PERIOD_MS       500
#define SAMPLER_IDLE_MS         15000
#define SAMPLER_HISTORY_IDLE_MS 150000

/* The report goes to api_ops.send_stats, now or soon. Copies `q`. */
void sampler_ask(struct api *a, const StatsRequest *q);

#endif
