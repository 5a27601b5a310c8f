/* task_name.h - the names that people give a task, and whether its node can be asked about it. */
#ifndef MANAGER_API_TASKS_TASK_NAME_H
#define MANAGER_API_TASKS_TASK_NAME_H

#include "manager/api/request/request.h"

/* The task that `name` means for the caller of `q`:
 *
 *     web            the service's first task that is healthy, on a node that can be asked
 *     web.2          the task that runs in that slot, or else the last one that ran
 *     web.NODE       the same on a node, by its hostname or ID
 *     web.2.3kx7..   a container's name; the task's ID may be cut short
 *     3kx7ab         a task's or a service's ID, or its beginning
 *
 * ERR_NOT_FOUND, also for what the caller may not see; ERR_INVALID: the beginning of several IDs;
 * ERR_EXISTS (409): the service exists, but no such task has started. */
int task_name_find(const struct request *q, const char *name, const struct task **ret,
                   struct err *e);

/* The same, but a service that has a primary check means its primary: ERR_EXISTS if it has none. */
int task_name_find_primary(const struct request *q, const char *name, const struct task **ret,
                           struct err *e);

/* "web.2", or "web.NODE-ID" in a global service. The caller frees it. */
char *task_name_of(const struct store *s, const struct task *t);

/* Whether the node can be asked about its tasks: ERR_UNAVAILABLE or ERR_UNIMPLEMENTED say why not.
 * NULL is a node that was removed. */
int task_node_check(const struct node *n, struct err *e);

#endif
