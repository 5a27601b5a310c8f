/* restore_links.c - connects a restore's parts: the API to the node, the session to the tasks. */
#include "agent/agent_internal.h"
#include "agent/network/overlay/overlay.h"
#include "agent/node/restore.h"
#include "agent/task/tasks.h"

void agent_restore(void *arg, const struct node_restore_request *q, node_cb cb, void *cb_arg)
{
    const struct agent *g = arg;
    struct err e = {0};
    if (g->node != NULL)
        node_restore(g->node, q, cb, cb_arg);
    else
        cb(cb_arg, err_set(&e, ERR_UNAVAILABLE, "swarmd is stopping"), &e);
}

bool agent_report_tasks(void *arg, struct buf *ret)
{
    const struct agent *g = arg;
    return tasks_report_all(g->tasks, overlay_newest_key(g->overlay), ret);
}
