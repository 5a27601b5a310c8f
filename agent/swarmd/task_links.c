/* task_links.c - the leader's requests about running tasks go from the session to the API. The
 * session is closed before the API is. */
#include "agent/swarmd/agent_internal.h"
#include "agent/swarmd/api/tasks/sampler.h"
#include "agent/swarmd/api/tasks/task_server.h"

void agent_on_task_stream(void *arg, struct stream *s)
{
    const struct agent *g = arg;
    task_server_add(g->api, s);
}

void agent_on_stats_request(void *arg, const StatsRequest *q)
{
    const struct agent *g = arg;
    sampler_ask(g->api, q);
}

void agent_send_stats(void *arg, const StatsReport *report)
{
    agent_send_answer(arg, METHOD__STATS_REPORT, &report->base);
}
