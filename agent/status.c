/* status.c - the daemon's state in one line: see agent_status() in agent.h. */
#include "agent/agent.h"
#include "agent/agent_internal.h"
#include "common/mem.h"

#define MANAGER_WAIT_MS 20000 /* after this, the host's own part of the API counts as ready */

char *agent_status(const struct agent *g)
{
    if (!g->is_serving || g->closing)
        return NULL;
    if (node_is_starting(g->node) && loop_now_ms(g->loop) - g->serving_since_ms < MANAGER_WAIT_MS)
        return NULL;
    struct node_info node;
    node_info(g->node, &node);
    switch (node.state) {
    case NODE_INACTIVE:
        return xstrdup("Not in a swarm");
    case NODE_PENDING:
        return xstrdup("Joining a swarm");
    case NODE_LOCKED:
        return xstrdup("The swarm is locked: run `swarm unlock`");
    case NODE_ERROR:
    case NODE_ACTIVE:
        break;
    }
    if (node.state == NODE_ERROR || node.error[0] != '\0')
        return xasprintf("Swarm error: %s", node.error);
    return xasprintf("Swarm %s, %s", node.is_manager ? "manager" : "worker",
                     session_is_attached(g->session) ? "connected to the leader"
                                                     : "not connected to a leader");
}
