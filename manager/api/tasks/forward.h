/* forward.h - the routes /swarm.v1/tasks/{name}/...: the leader decides which task is meant and
 * whether the caller may enter it, and the task's node does the rest (agent/swarmd/api/tasks). */
#ifndef MANAGER_API_TASKS_FORWARD_H
#define MANAGER_API_TASKS_FORWARD_H

#include "manager/api/request/request.h"

request_handler task_forward_show, task_forward, task_forward_exec, task_forward_top,
    task_forward_terminal, task_forward_port, task_forward_attach;

/* /swarm.v1/plugins/...?node=NODE, which that node answers as its own /plugins/... */
request_handler plugins_forward;

/* /swarm.v1/prune/KIND?node=NODE and its dry run, which that node answers. */
request_handler prune_forward;

#endif
